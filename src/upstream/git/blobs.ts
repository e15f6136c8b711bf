import { buffer } from 'node:stream/consumers';
import { GitError, streamGit } from './process.ts';

/** Returns the texts of objects, with one run of git. The caller limits their size. @throws as `streamGit` */
export async function readBlobs(
  directory: string,
  blobs: readonly { readonly object: string }[],
  signal: AbortSignal | undefined,
): Promise<string[]> {
  if (blobs.length === 0) return [];
  const input = blobs.map(({ object }) => object).join('\n');
  const output = await buffer(streamGit(directory, ['cat-file', '--batch'], { input, ...(signal && { signal }) }));
  let position = 0;
  // Each is a line `OBJECT blob SIZE`, the bytes, and a line break.
  return blobs.map(() => {
    const start = output.indexOf('\n', position) + 1;
    const header = output.toString('latin1', position, start);
    const [, size] = /^\w+ blob (\d+)\n$/.exec(header) ?? [];
    if (size === undefined) throw new GitError(header);
    position = start + Number(size) + 1;
    return output.toString('utf8', start, position - 1);
  });
}
