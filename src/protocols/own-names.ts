import { unescape as decode } from 'node:querystring';
import type { RequestHandler } from 'express';
import { LarderError } from '../errors.ts';
import type { Client } from '../policy/client.ts';
import type { OwnNamespaces } from '../policy/own-namespaces.ts';
import { canonicalHostname } from '../settings/normalize.ts';

/**
 * Leads a request for a registry API under one of the mirror's own hostnames to the registry that its namespace stands
 * for. That is the default registry, unless the namespace is an own one.
 */
export function routeOwnNames(namespaces: OwnNamespaces): RequestHandler {
  return (req, _res, next) => {
    const [, hostname, path] = /^\/registry\/([^/]+)\/(v[12]\/.*)/s.exec(req.url) ?? [];
    if (!hostname || !path || !namespaces.isOwnName(canonicalHostname(decode(hostname)))) return next();
    const [, service, namespace = ''] = readSegments(path);
    const target = namespaces.hostnameOf(namespace);
    if (target === namespaces.hostname && service?.toLowerCase() !== 'modules')
      throw new LarderError('NOT_FOUND', `${namespace} is an own namespace, which has only modules`);
    req.url = `/registry/${target}/${path}`;
    next();
  };
}

/**
 * Refuses to pass a request on that would tell a public registry about own modules, such as a search for them. Also
 * refuses anonymous clients the other APIs of a registry that has a private namespace, because a search would show it.
 * @param path such as `v1/modules/search?q=platform/network`
 * @throws NOT_FOUND, NOT_ALLOWED, UNAUTHENTICATED
 */
export function refuseOwnNames(namespaces: OwnNamespaces, client: Client, hostname: string, path: string): void {
  if (namespaces.isOwnName(hostname))
    throw new LarderError('NOT_FOUND', 'own modules have no other API than the module registry protocol');
  if (client.isAnonymous && namespaces.hasPrivate(hostname))
    throw client.refusal ?? new LarderError('UNAUTHENTICATED', 'this mirror needs a token');
  const [, service, namespace = ''] = readSegments(path);
  const query = new URLSearchParams(path.replace(/^[^?]*/, ''));
  const inQuery = [...query].flatMap(([key, value]) =>
    key.includes('namespace') ? value.split(',') : (value.match(/(?<![\w-])[\w-]+(?=\/)/g) ?? []),
  );
  for (const name of service?.toLowerCase() === 'modules' ? [namespace, ...inQuery] : []) {
    const refusal = namespaces.refusalAtPublicRegistry(`${hostname}/${name}`);
    if (refusal) throw refusal;
  }
}

/** Reads a path as the most lenient server would: some ignore empty segments, and parameters after a semicolon. */
function readSegments(path: string): string[] {
  const { pathname } = new URL(`https://localhost/${path}`); // resolves `.` and `..`
  const segments = decode(pathname).split('/');
  return segments.map((segment) => segment.replace(/;.*/s, '').trim()).filter(Boolean);
}
