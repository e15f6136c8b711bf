import { type RequestHandler, Router } from 'express';
import { LarderError } from '../common/errors.ts';
import { groupBy } from '../common/remember.ts';
import { clientOf } from '../http/access.ts';
import { isJson, type Route } from '../http/route.ts';
import { jsonBody } from './json-body.ts';

/** Serves the routes of the admin API to clients that have been identified. */
export function admin(routes: readonly Route[]): Router {
  const router = Router();
  const readBody = jsonBody();
  for (const route of routes) {
    const { method, path, body, takesBytes = false } = route;
    router[method](path, requireRole(route), isJson(body) ? readBody(takesBytes) : [], respond(route));
  }
  for (const [path, atPath] of groupBy(routes, ({ path }) => path))
    if (atPath.every(({ method }) => method === 'post')) router.all(path, refuseMethod('POST'));
  return router;
}

/** For requests that people write into pipelines and webhooks, where a 404 would look like a wrong URL. */
function refuseMethod(allowed: string): RequestHandler {
  return (req, res) => {
    const errors = [`${req.baseUrl}${req.path} takes ${allowed}, not ${req.method}`];
    res.status(405).set('Allow', allowed).json({ errors, code: 'INVALID_REQUEST' });
  };
}

function respond({ run, isChange, answer, status }: Route): RequestHandler {
  return async (req, res) => {
    const value = await run({ query: req.query, body: req.body, req, res });
    if (isChange && res.statusCode < 400) {
      const { job } = (value ?? {}) as { job?: string };
      const details = { body: isChange === true ? req.body : undefined, job, ...res.locals['audited'] };
      req.app.locals.audit.recordChange(req, clientOf(res), details);
    }
    if (!isJson(answer) || res.writableEnded) return;
    // A slow handler may have sent white space to keep the connection open.
    if (res.headersSent) res.end(JSON.stringify(value));
    else res.status(status ?? res.statusCode).json(value);
  };
}

/** @throws UNAUTHENTICATED, FORBIDDEN */
function requireRole({ role, isForSignIns }: Route): RequestHandler {
  return (_req, res, next) => {
    const client = clientOf(res);
    const { name, token, addresses, isAdmin, isSession, isAnonymous, refusal } = client;
    const { refreshAddresses: refresh, publishAddresses: publish, mayWarm: warm } = client;
    const has = { admin: isAdmin, read: addresses.length > 0, refresh, publish, warm };
    if (isAdmin || has[role] || (isForSignIns && isSession)) return next();
    if (refusal) throw refusal;
    const hint = `send a token with the role ${role} in the header 'Authorization: Bearer TOKEN'; commands read it from LARDER_TOKEN`;
    if (token) throw new LarderError('UNAUTHENTICATED', 'this mirror does not know the token', { hint });
    const code = isAnonymous ? 'UNAUTHENTICATED' : 'FORBIDDEN';
    throw new LarderError(code, `${name} does not have the role ${role}`, { hint });
  };
}
