import { relative } from 'node:path';
import type { Reporter, TestModule } from 'vitest/node';
import { PROGRAMS, type Program } from './programs.ts';

const SLOWEST_FILES = 10;

/** Ends a run with its slowest files, and with the tests that were skipped because a program is missing. */
export default class Summary implements Reporter {
  onTestRunEnd(files: readonly TestModule[]): void {
    const lines = [...(files.length > SLOWEST_FILES ? describeSlowest(files) : []), ...describeSkipped(files)];
    if (lines.length > 0) console.log(lines.join('\n'));
  }
}

function describeSlowest(files: readonly TestModule[]): string[] {
  const secondsOf = (file: TestModule): number =>
    (file.diagnostic().collectDuration + file.diagnostic().duration) / 1_000;
  const slowest = files.toSorted((one, other) => secondsOf(other) - secondsOf(one)).slice(0, SLOWEST_FILES);
  return [
    'The slowest files:',
    ...slowest.map((file) => `${secondsOf(file).toFixed(1).padStart(7)} s  ${nameOf(file)}`),
  ];
}

function describeSkipped(files: readonly TestModule[]): string[] {
  const skipped = files
    .map((file) => ({ file, count: [...file.children.allTests('skipped')].length, missing: file.meta().missing ?? [] }))
    .filter(({ count, missing }) => count > 0 && missing.length > 0);
  if (skipped.length === 0) return [];
  const total = files.flatMap((file) => [...file.children.allTests()]).length;
  const count = skipped.reduce((sum, each) => sum + each.count, 0);
  return [
    `\n${count} of ${total} tests were skipped, because programs are missing:`,
    ...skipped.map(
      ({ file, count, missing }) => `${`${count}`.padStart(5)} in ${nameOf(file)} (${missing.join(', ')})`,
    ),
    '\nThis installs them:',
    `  ${joinCommands(skipped.flatMap(({ missing }) => missing))}`,
  ];
}

/** Returns one command line, with one call of each package manager. */
function joinCommands(programs: readonly Program[]): string {
  const packages = new Map<string, string[]>();
  for (const program of new Set(programs.toSorted())) {
    const [, installer, name] = /^(.*) (\S+)$/.exec(PROGRAMS[program]);
    packages.set(installer, [...(packages.get(installer) ?? []), name]);
  }
  return Array.from(packages, ([installer, names]) => `${installer} ${names.join(' ')}`).join(' && ');
}

function nameOf({ moduleId }: TestModule): string {
  return relative(process.cwd(), moduleId);
}
