import { readFile, writeFile } from 'node:fs/promises';
import { text as readStream } from 'node:stream/consumers';
import { LarderError } from '../../common/errors.ts';
import type { Problem } from '../../terraform/input.ts';
import type { CompletedLockFile, LockedProvider } from '../../warm/lock-hashes.ts';
import { platformOption } from '../arguments/needs.ts';
import { describeProblems, serverCommand } from '../command.ts';
import { describeFileError } from '../output/file-errors.ts';

interface LockOptions {
  readonly platform?: string[];
  readonly check?: true;
  readonly fetch?: true;
}

export const lockCommand = serverCommand<LockOptions>(
  'lock [files...]',
  {
    summary: 'Add the hashes of all platforms to lock files.',
    arguments: { files: 'by default .terraform.lock.hcl; - reads standard input and writes standard output' },
    examples: ['larder lock --platform linux_amd64 --platform darwin_arm64 --fetch'],
    exitsWith1: 'a lock file has a problem, or --check found that hashes are missing',
  },
  async (server, paths, { platform: platforms, check, fetch }) => {
    const problems: Problem[] = [];
    const providers: (LockedProvider & { file: string })[] = [];
    const rows: string[][] = [];
    for (const path of paths.length > 0 ? paths : ['.terraform.lock.hcl']) {
      const text = await readLockFile(path);
      if (!isLockFile(text)) {
        const found = [{ file: path, message: 'it is not a lock file, so it was not sent' }];
        problems.push(...found);
        rows.push(...describeProblems(found));
        continue;
      }
      const request = { files: [{ path, text }], platforms, fetch };
      const answer = await server.json<CompletedLockFile>('/admin/lock', 'POST', request);
      const isChanged = answer.text !== text;
      if (!check && path === '-') process.stdout.write(answer.text);
      else if (!check && isChanged) await writeFile(path, answer.text);

      const found = [...answer.problems, ...(check ? answer.providers.flatMap((one) => findLacks(path, one)) : [])];
      problems.push(...found);
      providers.push(...answer.providers.map((one) => ({ file: path, ...one })));
      rows.push(...describeProblems(found));
      if (found.length === 0) rows.push(...describeResult(path, answer.providers, isChanged));
    }
    return {
      value: { problems, providers },
      rows,
      isBad: problems.length > 0,
      isChanged: fetch ? false : undefined, // the mirror does not say whether it had the archives
      toStderr: !check && paths.includes('-'),
    };
  },
)
  .addOption(platformOption())
  .option('--check', 'only report missing hashes, and do not change the files')
  .option('--fetch', 'download archives that are not cached, to compute their h1: hashes');

async function readLockFile(path: string): Promise<string> {
  if (path === '-') return readStream(process.stdin);
  return readFile(path, 'utf8').catch(({ code }) => {
    throw new LarderError('INVALID_REQUEST', `${path} cannot be read: ${describeFileError(code)}`, {
      hint: 'name a lock file',
    });
  });
}

/** Any other file may hold secrets. A lock file without providers has only comments. */
function isLockFile(text: string): boolean {
  return /\bprovider\s+"[^"\n]+\/[^"\n]*"\s*\{/.test(text) || text.replace(/(?:#|\/\/).*/g, '').trim() === '';
}

function describeResult(file: string, providers: readonly LockedProvider[], isChanged: boolean): string[][] {
  const unchecked = describeProblems(providers.flatMap((one) => findLacks(file, { ...one, added: [] })));
  if (unchecked.length === 0) return [[`${file}: ${isChanged ? 'added the missing hashes' : 'no hashes are missing'}`]];
  return [...unchecked, [`${file}: ${isChanged ? 'added' : 'it has'} the hashes that the mirror knows`]];
}

function findLacks(file: string, { address, version, added, missing }: LockedProvider): Problem[] {
  const lacks = missing.map(({ platform }) => `the h1: hash for ${platform} was not checked; use --fetch`);
  if (added.length > 0) lacks.unshift(`missing hashes: ${added.length}`);
  return lacks.map((lack) => ({ file, message: `${address} ${version}: ${lack}` }));
}
