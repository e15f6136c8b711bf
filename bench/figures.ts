import { readFileSync, writeFileSync } from 'node:fs';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach } from 'vitest';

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

/** Returns how long a function takes, in milliseconds. */
export async function time(work: () => unknown): Promise<number> {
  const startedAt = performance.now();
  await work();
  return performance.now() - startedAt;
}

/**
 * Adds a row to the table.
 * @param work what was measured, and in which unit
 * @param others the values of the other side, if there is one
 */
export function report(work: string, values: number[], others: number[] = []): void {
  const ratios = others.map((other, round) => (values[round] ?? 0) / other);
  const cells = [work, ...[ratios, values, others].map(show)];
  rows.push(`| ${cells.join(' | ')} |`);
  console.log(rows.at(-1));
}

export function median(values: number[]): number {
  return values.toSorted((a, b) => a - b)[values.length >> 1] ?? 0;
}

/** Returns the median, with the smallest and the largest where they differ. */
function show(values: number[]): string {
  if (values.length === 0) return '';
  const text = (value: number) => value.toLocaleString('en', { maximumSignificantDigits: 3 });
  const [least, most] = [text(Math.min(...values)), text(Math.max(...values))];
  return least === most ? least : `${text(median(values))} (${least}–${most})`;
}

/** Replaces the table under a heading of the README when all tests of this file have passed, unless it was a quick look. */
export function recordUnder(heading: string): void {
  let isComplete = false;
  afterEach(({ task }) => {
    isComplete = task.file.tasks.every(({ result }) => result?.state === 'pass');
  });
  afterAll(() => {
    if (!isComplete || QUICK_ROUNDS) return;
    const machine = `${cpus().length} cores, ${cpus()[0]?.model}, Node.js ${process.version}`;
    const table = ['| work | ratio | Larder | other |', '|---|---|---|---|', ...rows].join('\n');
    const sections = readFileSync(README, 'utf8').split('\n### ');
    const index = sections.findIndex((section) => section.startsWith(`${heading}\n`));
    sections[index < 0 ? sections.length : index] = `${heading}\n\n${machine}\n\n${table}\n`;
    writeFileSync(README, sections.join('\n### '));
  });
}
