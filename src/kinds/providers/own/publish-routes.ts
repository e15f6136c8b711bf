import { randomUUID } from 'node:crypto';
import { open, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { json } from 'node:stream/consumers';
import type { Response } from 'express';
import * as z from 'zod';
import type { Provider } from '../../../address/address.ts';
import { LarderError } from '../../../common/errors.ts';
import { clientOf } from '../../../http/access.ts';
import { addToAudit, parse, type Route, route } from '../../../http/route.ts';
import { hashFile, storing } from '../../../storage/files.ts';
import type { SharedParts } from '../../kind.ts';
import type { Release } from '../release.ts';
import { type Publication, publicationSchema, publishedSchema } from './publication.ts';
import type { PublishedProvider, ReceivedArchive } from './published-provider.ts';

const MAX_JSON_BYTES = 4 * 2 ** 20;

type PublishParts = Pick<SharedParts, 'ownNamespaces' | 'scratch' | 'hashZip' | 'requireData' | 'requireRoom'>;

/** The routes of `larder publish`. A version arrives in one request, so an interrupted command leaves nothing in the store. */
export function publishRoutes(parts: PublishParts, openProvider: (provider: Provider) => PublishedProvider): Route[] {
  const check = async (publication: Publication, res: Response) => {
    const { namespace, type, version, archives } = publication;
    const provider = parts.ownNamespaces.providers.parsePublished(namespace, type);
    const { name, isAdmin, publishAddresses = [] } = clientOf(res);
    if (!isAdmin && !publishAddresses.some((pattern) => pattern.matches(`${provider}`)))
      throw new LarderError('FORBIDDEN', `${name} may not publish ${provider}`);
    const mirrored = openProvider(provider);
    const isNew = await mirrored.isNew(version, toRelease(publication));
    if (isNew) await parts.requireRoom(archives.reduce((sum, { size }) => sum + size, 0));
    return { mirrored, verdict: { provider: `${provider}`, isNew } };
  };
  const common = { group: 'Own providers', role: 'publish', answer: publishedSchema } as const;
  return [
    route({
      ...common,
      method: 'post',
      path: '/publish/check',
      summary: 'Check whether a version of an own provider can be published',
      body: publicationSchema,
      handle: async ({ body, res }) => (await check(body, res)).verdict,
    }),
    route({
      ...common,
      method: 'put',
      path: '/publish',
      summary: 'Publish a version; the body is the JSON for the check, followed by its archives in that order',
      isChange: 'without body',
      query: z.object({
        jsonBytes: z.coerce.number().int().min(1).max(MAX_JSON_BYTES).describe('The size of the JSON'),
      }),
      body: 'application/octet-stream',
      handle: async ({ query, req, res }) => {
        const read = readInParts(req);
        const publication = parse('body', publicationSchema, await json(read(query.jsonBytes)).catch(() => undefined));
        const { mirrored, verdict } = await check(publication, res);
        await parts.requireData();
        const archives = publication.archives.map((one) => ({ ...one, file: join(parts.scratch, randomUUID()) }));
        try {
          const received: ReceivedArchive[] = [];
          for (const archive of archives) received.push(await receive(parts, archive, read(archive.size)));
          const isNew = await mirrored.publish(publication.version, toRelease(publication), received);
          const sha256 = Object.fromEntries(archives.map((one) => [one.platform, one.sha256]));
          addToAudit(res, { provider: verdict.provider, version: publication.version, isNew, sha256 });
          return { ...verdict, isNew };
        } finally {
          await Promise.all(archives.map(({ file }) => rm(file, { force: true })));
        }
      },
    }),
  ];
}

function toRelease({ archives, shasums, signature, key }: Publication): Release {
  const packages = Object.fromEntries(archives.map(({ platform, ...archive }) => [platform, archive]));
  return { packages, shasums, signature, signingKeys: { gpg_public_keys: [{ ascii_armor: key }] }, protocols: [] };
}

/** Writes an archive to its local file, and verifies it. @throws INVALID_REQUEST, STORAGE */
async function receive(
  { hashZip }: PublishParts,
  { platform, filename, sha256, size, file }: Publication['archives'][number] & { file: string },
  bytes: AsyncIterable<Buffer>,
): Promise<ReceivedArchive> {
  await storing(() => writeFile(file, bytes, { flush: true }));
  if ((await hashFile(file)) !== sha256)
    throw new LarderError('INVALID_REQUEST', `${filename} did not arrive with its SHA-256`, { hint: 'try again' });
  const opened = await storing(() => open(file));
  const h1 = await hashZip(opened.fd).finally(() => opened.close());
  if (!h1) throw new LarderError('INVALID_REQUEST', `${filename} is no zip archive`);
  return { build: platform, file, size, h1 };
}

/** Returns a function that yields the next bytes of a body: as many as it is asked for, or fewer if the body ends or breaks. */
function readInParts(body: AsyncIterable<Buffer>): (size: number) => AsyncGenerator<Buffer, void> {
  const chunks = body[Symbol.asyncIterator]();
  let rest: Buffer | undefined;
  return async function* (size) {
    for (let left = size; left > 0; ) {
      const chunk: Buffer | undefined = rest?.length ? rest : (await chunks.next().catch(() => undefined))?.value;
      if (!chunk) return;
      rest = chunk.subarray(left);
      yield chunk.subarray(0, left);
      left -= chunk.length;
    }
  };
}
