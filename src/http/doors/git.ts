import { pipeline } from 'node:stream/promises';
import { bulkhead } from 'cockatiel';
import express, { type Request, type Response, Router } from 'express';
import { parseHostname } from '../../address/address.ts';
import { LarderError } from '../../errors.ts';
import type { MirroredRepository } from '../../mirror/mirrored-repository.ts';
import type { Client } from '../../policy/clients.ts';
import { clientOf } from '../access.ts';

/** Opens a repository for a client. @throws NOT_ALLOWED, UNAUTHENTICATED, FORBIDDEN */
export type OpenRepository = (client: Client, url: URL) => MirroredRepository;

type Params = { hostname: string; path: string[] };

/** How many git processes answer at the same time. Other clients wait. */
const MAX_PROCESSES = 32;
/** How long a client may read nothing. Node.js may take twice as long to notice. */
const STALLED_MS = 30_000;

/**
 * The part of git's protocol that reads.
 * @see https://git-scm.com/docs/http-protocol
 */
export function git(open: OpenRepository): Router {
  const router = Router({ mergeParams: true });
  const limit = bulkhead(MAX_PROCESSES, Number.POSITIVE_INFINITY);

  const answer = async (req: Request<Params>, res: Response, body?: Buffer) => {
    const path = req.params.path.map(encodeURIComponent).join('/');
    const repository = open(clientOf(res), new URL(`https://${parseHostname(req.params.hostname)}/${path}`));
    const protocol = req.get('git-protocol') ?? '';
    const wanted = `${body ?? ''}`.matchAll(/(?:want|ref-prefix) (?!HEAD\s|refs\/)([\w./+-]+)/g);
    await repository.update(Array.from(wanted, ([, name = '']) => name));
    res.setHeader('Content-Type', `application/x-git-upload-pack-${body ? 'result' : 'advertisement'}`);
    res.setHeader('Cache-Control', 'no-cache');
    const chunks = async function* () {
      for await (const chunk of repository.answer(body, protocol)) {
        // This line waits for git's first chunk, so that an earlier error still gets its status.
        if (!res.headersSent && !body && !protocol.includes('version=2')) yield '001e# service=git-upload-pack\n0000';
        yield chunk;
      }
    };
    await limit.execute(() => pipeline(chunks, res.setTimeout(STALLED_MS), { end: false }));
    res.end();
    const subject = { kind: 'repository', address: repository.address } as const;
    if (body?.includes('want ')) req.app.locals.audit.recordDownload(req, clientOf(res), subject);
  };

  router.get<Params>('/*path/info/refs', async (req, res) => {
    if (req.query['service'] === 'git-upload-pack') return answer(req, res);
    throw new LarderError('FORBIDDEN', 'repositories can only be read here, with git 1.6.6 or newer');
  });
  const raw = express.raw({ type: () => true, limit: '16mb' });
  router.post<Params>('/*path/git-upload-pack', raw, async (req, res) => {
    await answer(req, res, req.body ?? Buffer.alloc(0));
  });

  return router;
}
