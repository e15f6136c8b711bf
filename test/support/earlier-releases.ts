/** Builds earlier releases from the git history. */
import { execFileSync, spawnSync } from 'node:child_process';
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from './resources.ts';

const ROOT = join(import.meta.dirname, '../..');
const COMMITS = { '0.3': 'aad8d83', '0.4': '2f9c735', '0.5': 'c0664b5', '0.6': '858ac02' };

export const hasHistory = Object.values(COMMITS).every(
  (commit) => spawnSync('git', ['cat-file', '-e', commit], { cwd: ROOT }).status === 0,
);
if (!hasHistory && process.env['CI'])
  throw new Error('CI is set, so no test may be skipped; run git fetch --unshallow');

/** Returns the path of the program. Today's packages include all that the earlier releases need. */
export function buildRelease(release: keyof typeof COMMITS): string {
  const directory = temporaryDirectory();
  const input = execFileSync('git', ['archive', COMMITS[release], '--', '.', ':!test'], {
    cwd: ROOT,
    maxBuffer: 2 ** 28,
  });
  execFileSync('tar', ['-x'], { cwd: directory, input });
  symlinkSync(join(ROOT, 'node_modules'), join(directory, 'node_modules'));
  execFileSync(process.execPath, ['build.js'], { cwd: directory });
  return join(directory, 'dist/main.js');
}
