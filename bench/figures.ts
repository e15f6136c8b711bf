import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, afterEach, inject } from 'vitest';

const QUICK_ROUNDS = Number(process.env['BENCH_ROUNDS']);
/** Whether to use small files and stores, which only shows that the benchmark runs. */
export const IS_SMALL = Boolean(process.env['BENCH_SMALL']);
const README = join(import.meta.dirname, 'README.md');
const COLUMNS = ['Measurement', 'Ratio', 'Result', 'Compared with', 'Rounds'];
const rows: string[] = [];

/**
 * Runs a round several times. A round measures all sides in turn, so that a slow minute of the machine affects them all.
 * Returns the values of each side.
 * @param warmsUp whether to begin with a round that does not count
 */
export async function repeat<Side extends string>(
  rounds: number,
  round: () => Promise<Record<Side, number>>,
  { warmsUp = false } = {},
): Promise<Record<Side, number[]>> {
  if (warmsUp && !QUICK_ROUNDS) await round();
  const values = {} as Record<Side, number[]>;
  for (let count = 0; count < (QUICK_ROUNDS || rounds); count += 1) {
    for (const [side, value] of Object.entries(await round()) as [Side, number][]) {
      values[side] = [...(values[side] ?? []), value];
    }
  }
  return values;
}

/** Returns how long a function takes, in seconds. */
export async function seconds(work: () => unknown): Promise<number> {
  const startedAt = performance.now();
  await work();
  return (performance.now() - startedAt) / 1_000;
}

/** Returns the CPU time of a running process so far, in seconds: user and system time of all its threads. */
export function cpuSecondsOf(pid: number | undefined): number {
  return readTicks(`${pid}`, 14);
}

/** Returns the CPU time of the programs that end during a function, with that of their children, in seconds. */
export async function cpuSecondsOfPrograms(work: () => unknown): Promise<number> {
  const before = readTicks('self', 16);
  await work();
  return readTicks('self', 16) - before;
}

/** Adds up a field of /proc/PID/stat and the next one, numbered as in proc(5). */
function readTicks(pid: string, field: number): number {
  const fromThird = readFileSync(`/proc/${pid}/stat`, 'utf8').replace(/.*\) /, '').split(' ');
  return (Number(fromThird[field - 3]) + Number(fromThird[field - 2])) / 100;
}

/**
 * Adds a row to the table.
 * @param work what was measured, and in which unit
 * @param others the values of the other side, if there is one
 */
export function report(work: string, values: number[], others: number[] = []): void {
  const ratios = others.map((other, round) => (values[round] ?? 0) / other);
  addRow([work, ...[ratios, values, others].map(show), `${values.length}`]);
}

/** Adds a row of any cells, for a table with columns of its own. */
export function addRow(cells: string[]): void {
  rows.push(`| ${cells.join(' | ')} |`);
  console.log(rows.at(-1));
}

export function median(values: number[]): number {
  const sorted = values.toSorted((a, b) => a - b);
  return ((sorted[(sorted.length - 1) >> 1] ?? 0) + (sorted[sorted.length >> 1] ?? 0)) / 2;
}

/** Returns the median, with the smallest and the largest value where they differ. */
export function show(values: number[]): string {
  if (values.length === 0) return '';
  const text = (value: number) => value.toLocaleString('en', { maximumSignificantDigits: 3 });
  const [least, most] = [text(Math.min(...values)), text(Math.max(...values))];
  return least === most ? least : `${text(median(values))} (${least}–${most})`;
}

/** Replaces the table under a heading of the README when all tests of this file have passed, except in a quick run. */
export function recordUnder(heading: string, columns: string[] = COLUMNS): void {
  const header = [`| ${columns.join(' | ')} |`, `|${'---|'.repeat(columns.length)}`];
  let isComplete = false;
  afterEach(({ task }) => {
    isComplete = task.file.tasks.every(({ result }) => result?.state === 'pass');
  });
  afterAll(() => {
    if (!isComplete || QUICK_ROUNDS || IS_SMALL) return;
    writeFileSync(README, withTable(readFileSync(README, 'utf8'), inject('run'), heading, [...header, ...rows]));
  });
}

/** Replaces what follows the text of a section: the sentence that names the commit and the machine, and the table. */
function withTable(readme: string, run: string, heading: string, table: string[]): string {
  const sections = readme.split('\n### ');
  const index = sections.findIndex((section) => section.startsWith(`${heading}\n`));
  if (index < 0) throw new Error(`bench/README.md has no heading "### ${heading}"`);
  const [text = ''] = sections[index]?.split(/^(?:Measured at commit |\|)/m) ?? [];
  return sections.with(index, `${text.trimEnd()}\n\n${run}\n\n${table.join('\n')}\n`).join('\n### ');
}
