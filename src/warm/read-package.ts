import type { ReadEntry } from 'tar';
import { LarderError } from '../common/errors.ts';
import { OMISSIONS_FILE } from '../kinds/modules/own/omissions.ts';
import { readStoredPackage } from '../kinds/modules/stored-tar.ts';
import type { Checkout } from '../kinds/repositories/mirrored-repository.ts';
import type { OpenFile } from '../storage/files.ts';
import type { ConfigFile } from '../terraform/input.ts';
import { isWanted } from '../terraform/request.ts';
import type { Parser } from '../terraform/syntax/parser.ts';
import { readTreeFiles } from '../upstream/git/tree-files.ts';

const MAX_BYTES = 64 * 2 ** 20;

/** Reads the configuration files in a tar archive and its list of omissions, and closes it. @throws INVALID_REQUEST past a limit */
export async function readPackage(file: OpenFile, parser: Parser): Promise<ConfigFile[]> {
  const files: ConfigFile[] = [];
  let bytes = 0;
  let spent = 0;
  const onEntry = (entry: ReadEntry): void => {
    const { path, type, size } = entry;
    if (type === 'Directory' || !(isWanted(path) || path === OMISSIONS_FILE)) return;
    bytes += size + path.length;
    if (bytes > MAX_BYTES) throw tooLarge();
    const error = entry.linkpath ? 'it is a link that cannot be followed' : undefined;
    const chunks: Buffer[] = [];
    entry.on('data', (chunk) => chunks.push(chunk));
    entry.on('end', () => files.push({ path, text: Buffer.concat(chunks).toString(), error }));
  };
  const afterSlice = async (): Promise<undefined> => {
    await parser.spend(bytes - spent);
    spent = bytes;
  };
  await readStoredPackage(file, { onEntry, afterSlice }, 'INTEGRITY').finally(() => file.close());
  return files;
}

/** Reads the configuration files of a commit. @throws INVALID_REQUEST past a limit */
export async function readCheckout(checkout: Checkout, parser: Parser, signal: AbortSignal): Promise<ConfigFile[]> {
  const wanted = (await checkout.list()).filter(({ path }) => isWanted(path));
  const bytes = wanted.reduce((sum, { size, path }) => sum + size + path.length, 0);
  if (bytes > MAX_BYTES) throw tooLarge();
  await parser.spend(bytes);
  return readTreeFiles(wanted, signal);
}

function tooLarge(): LarderError {
  return new LarderError('INVALID_REQUEST', 'its files are over the limit of 64 MiB');
}
