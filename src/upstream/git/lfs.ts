/**
 * Git LFS. A large file is kept as a blob with a ref of its own, so that it is stored and carried with its repository.
 * @see https://github.com/git-lfs/git-lfs/blob/main/docs/api/batch.md
 */
import { createHash } from 'node:crypto';
import { text } from 'node:stream/consumers';
import * as z from 'zod';
import { LarderError } from '../../common/errors.ts';
import { parseDisposable } from '../../common/json.ts';
import type { Connection } from './connection.ts';
import { findObjects, runGit } from './process.ts';
import { overHttps, type Remote, type RemoteOptions } from './remote.ts';

export const LFS_TYPE = 'application/vnd.git-lfs+json';
export const MAX_POINTER_BYTES = 1_024;
const MAX_ANSWER_BYTES = 1e6;

export const pointerSchema = z.object({ oid: z.string().regex(/^[0-9a-f]{64}$/), size: z.int().min(0) });
export type Pointer = z.infer<typeof pointerSchema>;

const action = z.object({ href: z.url({ protocol: /^https$/ }), header: z.record(z.string(), z.string()).nullish() });
const batchAnswer = z.object({
  objects: z.array(
    z.object({
      actions: z.object({ download: action.optional() }).nullish(),
      error: z.object({ message: z.string() }).nullish(),
    }),
  ),
});

/** Parses a Git LFS pointer file. Returns undefined for any other text. */
export function parsePointer(text: string): Pointer | undefined {
  const [, oid, size] = /^version https:\S+\s+oid sha256:([0-9a-f]{64})\s+size (\d+)\s*$/.exec(text) ?? [];
  return oid ? { oid, size: Number(size) } : undefined;
}

/** Returns the ref of a large file. */
export function refOf({ oid }: Pick<Pointer, 'oid'>): string {
  return `refs/lfs/${oid}`;
}

/** Adds to a local repository the large files that it lacks. @throws as `Remote.run`, INTEGRITY */
export async function fetchLargeFiles(remote: Remote, directory: string, pointers: readonly Pointer[]): Promise<void> {
  const found = await findObjects(directory, pointers.map(refOf));
  for (const pointer of pointers.filter((_, index) => !found[index])) {
    try {
      const blob = await runGit(directory, ['hash-object', '-w', '--stdin'], { input: download(remote, pointer) });
      await runGit(directory, ['update-ref', refOf(pointer), blob]);
    } catch (error) {
      if (!(error instanceof LarderError)) throw error;
      const code = error.code === 'NOT_FOUND' ? 'UPSTREAM_INVALID' : error.code; // the repository exists
      throw new LarderError(code, `a Git LFS file of ${remote} cannot be fetched: ${error.message}`, error);
    }
  }
}

/** Requests the download link of each file separately, because a link may expire while other files are downloaded. */
async function* download(remote: Remote, { oid, size }: Pointer): AsyncGenerator<Uint8Array, void> {
  const startedAt = performance.now();
  const { url, body } = await remote.connect((connection) => open(remote.options, connection, { oid, size }));
  const hash = createHash('sha256');
  for await (const chunk of upTo(size, body)) {
    hash.update(chunk);
    yield chunk;
  }
  if (hash.digest('hex') !== oid) throw new LarderError('INTEGRITY', `${url.host} sent other bytes than ${oid}`);
  remote.options.client.network.log.fetchedFromGit({ repository: `${remote}`, lfs: oid }, url, size, startedAt);
}

async function open(
  { client, signal }: RemoteOptions,
  { target, authorization, upstream }: Connection,
  pointer: Pointer,
) {
  const batch = new URL(overHttps(target).href.replace(/(?:\.git)?(?<!\/)\/*$/, '.git/info/lfs/objects/batch'));
  const credentials: Record<string, string> = authorization && batch.host === target.host ? { authorization } : {};
  const answer = await client.fetch(upstream, batch, {
    method: 'POST',
    headers: { accept: LFS_TYPE, 'content-type': LFS_TYPE },
    privateHeaders: credentials,
    body: JSON.stringify({ operation: 'download', transfers: ['basic'], objects: [pointer] }),
    signal,
  });
  const { href, header } = readAction(await text(upTo(MAX_ANSWER_BYTES, answer.body)), batch);
  const url = new URL(href);
  const privateHeaders = header ?? (url.origin === batch.origin ? credentials : {});
  const { body } = await client.fetch(upstream, url, { privateHeaders, signal });
  return { url, body };
}

function readAction(json: string, { host }: URL): z.infer<typeof action> {
  // A response that is not an LFS batch response has no link either.
  const [object] = parseDisposable(batchAnswer, json)?.objects ?? [];
  if (object?.actions?.download) return object.actions.download;
  const reason = object?.error ? JSON.stringify(object.error.message.slice(0, 200)) : 'no https link to it';
  throw new LarderError('UPSTREAM_INVALID', `${host} answered with ${reason}`);
}

async function* upTo(maxBytes: number, chunks: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
  let bytes = 0;
  for await (const chunk of chunks) {
    bytes += chunk.length;
    if (bytes > maxBytes) throw new LarderError('UPSTREAM_INVALID', `its host sent more than ${maxBytes} bytes`);
    yield chunk;
  }
}
