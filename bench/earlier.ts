import { join } from 'node:path';
import { temporaryDirectory } from '../test/support/resources.ts';
import { shell } from './shell.ts';

/** Release 0.6.0. */
const COMMIT = '858ac020';

/** Returns the program of the last release. It is built from this repository, unless `BENCH_EARLIER` names it. */
export async function earlierRelease(): Promise<string> {
  const given = process.env['BENCH_EARLIER'];
  if (given) return given;
  const directory = temporaryDirectory();
  const script = 'git archive "$1" | tar -x -C "$2" && cd "$2" && npm ci --prefer-offline --no-audit';
  await shell(script, [COMMIT, directory]);
  return join(directory, 'dist/main.js');
}
