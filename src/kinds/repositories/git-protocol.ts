import express, { type Request, type Response, Router } from 'express';
import * as z from 'zod';
import { parseHostname } from '../../address/address.ts';
import { hasCode, LarderError } from '../../common/errors.ts';
import { shellWord } from '../../common/text.ts';
import { type Access, clientOf } from '../../http/access.ts';
import type { Client } from '../../policy/identity/client.ts';
import { LFS_TYPE, pointerSchema } from '../../upstream/git/lfs.ts';
import type { MirroredRepository } from './mirrored-repository.ts';
import { ProcessLimit } from './process-limit.ts';

type Params = { hostname: string; path: string[] };

/** How long a client may read nothing. Node.js may take twice as long to notice. */
const STALLED_MS = 30_000;
const SERVICE_LINE = Buffer.from('001e# service=git-upload-pack\n0000');

const lfsBatch = z.object({ operation: z.literal('download'), objects: z.array(pointerSchema) });

/** @throws INVALID_ADDRESS */
export function repositoryIn({ hostname, path }: Params): URL {
  // Git rewrites `git@HOST:/acme/net.git` to a URL with two slashes.
  const encoded = path.slice(path[0] === '' ? 1 : 0).map((part) => part.replace(/[^+@]+/g, encodeURIComponent));
  return new URL(`https://${parseHostname(hostname)}/${encoded.join('/')}`);
}

/**
 * Adds a hint about `setup.sh --direct` to the errors that a private repository causes. NOT_FOUND is among them,
 * because git hosts report that for a repository that the caller may not see.
 */
function withDirectHint(error: unknown, { host, pathname }: URL): unknown {
  if (!hasCode(error, 'UPSTREAM_REFUSED', 'NOT_ALLOWED', 'NOT_FOUND')) return error;
  const owner = shellWord(`${host}/${pathname.split('/')[1]}`);
  const direct = `to fetch a private repository with your own credentials, run setup.sh --direct ${owner}`;
  const hint = error.hint ? `${error.hint}; ${direct}` : direct;
  return new LarderError(error.code, error.message, { hint, cause: error.cause });
}

/**
 * Serves the read-only parts of git's HTTP protocol and of Git LFS.
 * @see https://git-scm.com/docs/http-protocol
 */
export function git(openFor: (client: Client, url: URL) => MirroredRepository, access: Access): Router {
  const router = Router({ mergeParams: true });
  const limit = new ProcessLimit();
  const sendOutput = async (output: AsyncIterable<Buffer>, res: Response): Promise<void> => {
    await limit.run(output, (chunks) => res.app.locals.transfers.send(chunks, res.setTimeout(STALLED_MS)));
    res.end();
  };
  const open = (res: Response, params: Params): MirroredRepository => openFor(clientOf(res), repositoryIn(params));

  const answer = async (req: Request<Params>, res: Response, body?: Buffer) => {
    const repository = open(res, req.params);
    const protocol = req.get('git-protocol') ?? '';
    const wanted = `${body ?? ''}`.matchAll(/(?:want|ref-prefix) (?!HEAD\s|refs\/)([\w./+-]+)/g);
    await repository.update(Array.from(wanted, ([, name = '']) => name));
    res.setHeader('Content-Type', `application/x-git-upload-pack-${body ? 'result' : 'advertisement'}`);
    res.setHeader('Cache-Control', 'no-cache');
    const chunks = async function* () {
      for await (const chunk of repository.answer(body, protocol)) {
        // The service line waits for git's first chunk, so that an earlier error still gets its status.
        const needsServiceLine = !res.headersSent && !body && !protocol.includes('version=2');
        yield needsServiceLine ? Buffer.concat([SERVICE_LINE, chunk]) : chunk;
      }
    };
    await sendOutput(chunks(), res);
    const subject = { kind: 'repository', address: repository.address } as const;
    if (body?.includes('want ')) req.app.locals.audit.recordDownload(req, clientOf(res), subject);
  };

  router.get<Params>('/*path/info/refs', async (req, res) => {
    if (req.query['service'] !== 'git-upload-pack')
      throw new LarderError('FORBIDDEN', 'repositories can only be read here, with git 1.6.6 or newer');
    await answer(req, res).catch((error) => {
      throw withDirectHint(error, repositoryIn(req.params));
    });
  });
  const raw = express.raw({ type: () => true, limit: '16mb' });
  router.post<Params>('/*path/git-upload-pack', raw, async (req, res) => {
    await answer(req, res, req.body ?? Buffer.alloc(0));
  });

  router.post<Params>('/*path/info/lfs/objects/batch', express.json({ type: () => true }), async (req, res) => {
    const repository = open(res, req.params);
    const { data } = lfsBatch.safeParse(req.body);
    if (!data) throw new LarderError('INVALID_REQUEST', 'Git LFS files can only be downloaded here');
    await repository.requireLargeFiles(data.objects);
    const base = `${access.origin(req)}/git/${repository.address}.git/info/lfs/objects`;
    const objects = data.objects.map(({ oid, size }) => ({
      oid,
      size,
      actions: { download: { href: `${base}/${oid}/${size}` } },
    }));
    res.type(LFS_TYPE).json({ objects });
  });
  router.get<Params & { oid: string; size: string }>('/*path/info/lfs/objects/:oid/:size', async (req, res) => {
    const repository = open(res, req.params);
    const { data: pointer } = pointerSchema.safeParse({ oid: req.params.oid, size: Number(req.params.size) });
    if (!pointer) throw new LarderError('INVALID_ADDRESS', 'no Git LFS file can have this name');
    await repository.requireLargeFiles([pointer]); // another replica may have handled the batch request
    res.type('application/octet-stream').set({ 'Cache-Control': 'private', ETag: `"${pointer.oid}"` });
    if (req.fresh) return void res.status(304).end();
    if (req.method === 'HEAD') return void res.end();
    await sendOutput(repository.readLargeFile(pointer), res);
    const subject = { kind: 'repository', address: repository.address } as const;
    req.app.locals.audit.recordPart(req, clientOf(res), subject);
  });

  return router;
}

/** Sends an error so that git shows it: as text after GET, as a packet of its protocol after POST, as JSON to LFS. */
export function sendToGit(res: Response, status: number, text: string): void {
  const packet = `ERR ${text}`;
  const length = (Buffer.byteLength(packet) + 4).toString(16).padStart(4, '0');
  res.set('WWW-Authenticate', 'Basic'); // without this header, git does not try again with its credentials
  if (res.req.path.includes('/info/lfs/')) res.status(status).json({ message: text });
  else if (res.req.method === 'GET' || status === 401) res.status(status).type('text').send(`${text}\n`);
  else res.type('application/x-git-upload-pack-result').send(length + packet);
}
