import { Router } from 'express';
import type { Access } from '../http/access.ts';
import type { ClientAddresses } from '../http/client-address.ts';
import type { Files } from '../storage/files.ts';
import { PROBE, type ProbeAnswer } from './public-url.ts';

const ID = /^[0-9a-f-]{36}$/;
/**
 * Makes the probe's link as long as a real download link with its ticket, in case a proxy limits the length of paths.
 */
const FILLER = 'x'.repeat(300);

/**
 * Answers what `doctor` asks at `publicUrl`. It needs no token, because a caller learns something only by naming a
 * random file that it has written into the store.
 */
export function doctorProbe(files: Files, access: Access, addresses: ClientAddresses): Router {
  const router = Router();
  router.get(`${PROBE.path}/link/${FILLER}`, (_req, res) => {
    res.statusMessage = PROBE.refusal.reason;
    res.status(PROBE.refusal.status).set('Cache-Control', 'no-store').end();
  });
  router.get(`${PROBE.path}/:id`, async (req, res) => {
    const { id } = req.params;
    const peer = req.socket.remoteAddress;
    const isUntrusted = req.headers['x-forwarded-for'] !== undefined && !addresses.isTrusted(peer);
    const link = `${access.origin(req)}${PROBE.path}/link/${FILLER}`;
    const answer: ProbeAnswer =
      ID.test(id) && (await files.readText(PROBE.fileOf(id))) === id
        ? { isThisMirror: true, link, untrustedProxy: isUntrusted ? peer : undefined }
        : { isThisMirror: false };
    res.set('Cache-Control', 'no-store').json(answer);
  });
  return router;
}
