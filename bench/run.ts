import { execFileSync } from 'node:child_process';
import { cpus, totalmem } from 'node:os';
import { join } from 'node:path';

declare module 'vitest' {
  interface ProvidedContext {
    /** What `describeRun` returned at the start, when the program was built. */
    run: string;
  }
}

/** The files that the built program is made from. */
const PRODUCT = ['src', 'config', 'build.js', 'package-lock.json'];

/** Returns the sentence that names the commit and the machine. */
export function describeRun(): string {
  const git = (...args: string[]): string =>
    execFileSync('git', [...args, '--', ...PRODUCT], { cwd: join(import.meta.dirname, '..'), encoding: 'utf8' }).trim();
  const commit = git('log', '-1', '--format=%h') + (git('status', '--porcelain') && ' with uncommitted changes');
  const machine = `${cpus().length} cores (${cpus()[0]?.model}) and ${Math.round(totalmem() / 2 ** 30)} GiB of memory`;
  return `Measured at commit ${commit}, on ${machine}, with Node.js ${process.version}.`;
}
