import { type RequestHandler, Router } from 'express';
import { LarderError } from '../../errors.ts';
import { clientOf } from '../access.ts';
import { jsonBody } from './json-body.ts';
import { isJson, type Route } from './route.ts';

/** Serves the routes of the admin API to clients that have been identified. */
export function admin(routes: readonly Route[]): Router {
  const router = Router();
  const json = jsonBody();
  for (const { method, path, role, body, respond } of routes) {
    router[method](path, requireRole(role), isJson(body) ? json : [], respond);
  }
  return router;
}

/** @throws UNAUTHENTICATED, FORBIDDEN */
function requireRole(role: Route['role']): RequestHandler {
  return (_req, res, next) => {
    const { name, token, addresses, isAdmin } = clientOf(res);
    if (isAdmin || (role === 'read' && addresses.length > 0)) return next();
    const hint = `send a token with the role ${role}${role === 'admin' ? '; LARDER_ADMIN_TOKEN sets one' : ''}`;
    if (token) throw new LarderError('UNAUTHENTICATED', 'this mirror does not know the token', { hint });
    const code = name === 'anonymous' ? 'UNAUTHENTICATED' : 'FORBIDDEN';
    throw new LarderError(code, `${name} does not have the role ${role}`, { hint });
  };
}
