import { readFileSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';

const QUICK_ROUNDS = Number(process.env['BENCH_ROUNDS']);
const README = join(import.meta.dirname, 'README.md');
const rows: string[] = [];

/**
 * Runs a round several times, after one that does not count. A round measures all sides in turn, so that a slow minute
 * of the machine meets them all. Returns the values of each side.
 */
export async function repeat<Side extends string>(rounds: number, round: () => Promise<Record<Side, number>>) {
  const sides = Object.keys(await round()) as Side[];
  const results: Record<Side, number>[] = [];
  while (results.length < (QUICK_ROUNDS || rounds)) results.push(await round());
  const values = sides.map((side) => [side, results.map((result) => result[side])]);
  return Object.fromEntries(values) as Record<Side, number[]>;
}

/**
 * Adds a row to the table.
 * @param work what was measured, and in which unit
 * @param goal for the ratio, or for the value where there is no other side
 */
export function report(work: string, goal: `${'≥' | '≤'} ${number}` | '', values: number[], others: number[] = []) {
  const ratios = others.map((other, round) => (values[round] ?? 0) / other);
  const excess = median(others.length > 0 ? ratios : values) - Number(goal.slice(2));
  const isMissed = goal !== '' && (goal.startsWith('≥') ? excess < 0 : excess > 0);
  const cells = [work, isMissed ? `${goal}, **missed**` : goal, ...[ratios, values, others].map(show)];
  rows.push(`| ${cells.join(' | ')} |`);
  console.log(rows.at(-1));
}

function median(values: number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0;
}

/** Returns the median, with the smallest and the largest. */
function show(values: number[]): string {
  if (values.length === 0) return '';
  const text = (value: number) => value.toLocaleString('en', { maximumSignificantDigits: 3 });
  return `${text(median(values))} (${text(Math.min(...values))}–${text(Math.max(...values))})`;
}

/** Replaces the table at the end of the README, unless this was a quick look. */
export function writeReadme(): void {
  if (QUICK_ROUNDS) return;
  const machine = `${cpus().length} cores, ${cpus()[0]?.model}, Node.js ${process.version}, ${new Date().toISOString().slice(0, 10)}`;
  const table = ['| work | goal | ratio | Larder | other |', '|---|---|---|---|---|', ...rows];
  const [text = ''] = readFileSync(README, 'utf8').split('## Results\n');
  writeFileSync(README, `${text}## Results\n\n${machine}\n\n${table.join('\n')}\n`);
}
