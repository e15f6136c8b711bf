import { list } from 'tar';
import { LarderError } from '../errors.ts';
import type { Checkout } from '../kinds/repositories/mirrored-repository.ts';
import type { OpenFile } from '../storage/files.ts';
import type { ConfigFile } from '../terraform/input.ts';
import type { Parser } from '../terraform/parser.ts';
import { isWanted } from '../terraform/request.ts';
import { readTreeFiles } from '../upstream/git/tree-files.ts';

const MAX_BYTES = 64 * 2 ** 20;
/** Unpacking blocks the thread, and compressed bytes may grow a thousandfold, so the archive is unpacked in small slices. */
const SLICE_BYTES = 16 * 1024;

/** Reads the configuration files in a tar archive, and closes it. @throws INVALID_REQUEST past a limit */
export async function readPackage(file: OpenFile, parser: Parser): Promise<ConfigFile[]> {
  const files: ConfigFile[] = [];
  let bytes = 0;
  const archive = list({
    onReadEntry: (entry) => {
      const { path, type, size } = entry;
      if (type === 'Directory' || !isWanted(path)) return;
      bytes += size + path.length;
      const error = entry.linkpath ? 'it is a link that cannot be followed' : undefined;
      const chunks: Buffer[] = [];
      entry.on('data', (chunk) => chunks.push(chunk));
      entry.on('end', () => files.push({ path, text: Buffer.concat(chunks).toString(), error }));
    },
  });
  const ended = new Promise<unknown>((resolve) => archive.on('end', () => resolve(undefined)).on('error', resolve));
  try {
    for await (const chunk of file.read()) {
      for (let start = 0; start < chunk.length; start += SLICE_BYTES) {
        const before = bytes;
        archive.write(Buffer.from(chunk.subarray(start, start + SLICE_BYTES)));
        if (bytes > MAX_BYTES) throw tooLarge();
        await parser.spend(bytes - before);
      }
    }
    archive.end();
    const cause = await ended;
    if (cause) throw new LarderError('INTEGRITY', 'its package cannot be read', { cause, hint: 'run larder verify' });
    return files;
  } finally {
    await file.close();
  }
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
