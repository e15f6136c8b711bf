import { type Request, type RequestHandler, type Response, Router } from 'express';
import { LarderError } from '../common/errors.ts';
import { printable } from '../common/text.ts';
import { fillTemplate, type Language, readTemplate } from '../connect/scripts.ts';
import type { Connection } from '../connect/snippets.ts';
import type { Policy } from '../policy/rules/policy.ts';
import { type Access, clientOf, tokenIn } from './access.ts';

/** Without `publicUrl`, the URL comes from the client's Host header. The scripts quote it; this check is a second guard. */
const URL_FOR_SCRIPTS = /^https?:\/\/(?:[\p{L}\p{N}_.-]+|\[[\da-f:.]+\])(?::\d{1,5})?(?:\/\P{Cc}*)?$/iu;

/**
 * Serves the public setup scripts, and exchanges the OIDC tokens of CI jobs for tokens of the mirror.
 * @param authority returns the certificate of the mirror's own CA, or nothing
 */
export function setup(
  programDirectory: string,
  access: Access,
  describe: (req: Request) => Promise<Connection>,
  authority: () => Promise<string>,
): Router {
  const router = Router();
  for (const language of ['sh', 'ps1'] satisfies Language[]) {
    router.get(`/setup.${language}`, async (req, res) => {
      const url = access.origin(req);
      if (!URL_FOR_SCRIPTS.test(url) || !URL.canParse(url) || req.headers.host?.includes('/')) {
        const hint = 'check the address, or let an operator set publicUrl';
        throw new LarderError('INVALID_REQUEST', "the mirror's address has no plain hostname", { hint });
      }
      const template = await readTemplate(programDirectory, language);
      const script = fillTemplate(template, language, await describe(req), await authority());
      // Without publicUrl the script depends on the request's Host, so no cache may give it to another client.
      res.set({ 'Cache-Control': 'no-store', 'X-Content-Type-Options': 'nosniff' }).type('text/plain').send(script);
    });
  }
  router.post('/setup/token', access.identify, async (req, res) => {
    const { name, refusal } = clientOf(res);
    if (refusal) throw refusal;
    const issued = await access.clients.exchange(tokenIn(req));
    req.app.locals.audit.recordToken('job token issued', req, name, { expiresAt: issued.expiresAt });
    res.set('Cache-Control', 'no-store').json(issued);
  });
  return router;
}

/** Refuses a client that may read nothing, before the file that its script sends is read. */
export function admitToSetup(policy: Policy): RequestHandler {
  return (_req, res, next) => {
    const client = clientOf(res);
    if (policy.admits(client)) return next();
    if (!client.isAnonymous) throw new LarderError('FORBIDDEN', `${client.name} may not read anything`);
    const hint = 'run the set-up with LARDER_TOKEN';
    throw client.refusal ?? new LarderError('UNAUTHENTICATED', 'this mirror needs a token', { hint });
  };
}

/** Sends a response that a script reads line by line. No text in it can begin another line. */
export function sendLines(res: Response, lines: readonly string[]): void {
  res.set({ 'Cache-Control': 'no-store', 'X-Content-Type-Options': 'nosniff' }).type('text/plain');
  res.send(lines.map((line) => `${printable(line)}\n`).join(''));
}
