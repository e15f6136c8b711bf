import { unescape as decode } from 'node:querystring';
import type { RequestHandler } from 'express';
import { LarderError } from '../common/errors.ts';
import type { Client } from '../policy/identity/client.ts';
import type { OwnNamespaces } from '../policy/rules/own-namespaces.ts';
import { canonicalHostname } from '../settings/hosts.ts';

/**
 * Routes a registry request for one of the mirror's own hostnames to the registry that serves its namespace. That is
 * the default registry, unless it is an own namespace.
 */
export function routeOwnNames(namespaces: OwnNamespaces): RequestHandler {
  return (req, _res, next) => {
    const [, hostname, path] = /^\/registry\/([^/]+)\/(v[12]\/.*)/s.exec(req.url) ?? [];
    if (!hostname || !path || !namespaces.isOwnName(canonicalHostname(decode(hostname)))) return next();
    const [, service, namespace = ''] = readSegments(path);
    // An own provider has one address, because state files record it. It is not found under other hostnames.
    const hasOwnProviders = namespaces.providers.all.some((own) => own.namespace === namespace.toLowerCase());
    if (hasOwnProviders && service?.toLowerCase() === 'providers') return next();
    const target = namespaces.hostnameOf(namespace);
    if (target === namespaces.hostname && service?.toLowerCase() !== 'modules')
      throw new LarderError('NOT_FOUND', `${namespace} is an own namespace, which has only modules`);
    req.url = `/registry/${target}/${path}`;
    next();
  };
}

/**
 * Refuses to pass a request on that would tell a public registry about own modules or providers, such as a search for them. Also
 * refuses anonymous clients the other APIs of a registry that has a private namespace, because a search would show it.
 * @param path such as `v1/modules/search?q=platform/network`
 * @throws NOT_FOUND, NOT_ALLOWED, UNAUTHENTICATED
 */
export function refuseOwnNames(namespaces: OwnNamespaces, client: Client, hostname: string, path: string): void {
  const { providers } = namespaces;
  if (namespaces.isOwnName(hostname)) throw noOtherApi();
  const hasPrivateProviders = providers.listPrivate(hostname).some((name) => !providers.isPublishedHere(name));
  if (client.isAnonymous && (namespaces.hasPrivate(hostname) || hasPrivateProviders))
    throw client.refusal ?? new LarderError('UNAUTHENTICATED', 'this mirror needs a token');
  const [, service, namespace = ''] = readSegments(path);
  const query = new URLSearchParams(path.replace(/^[^?]*/, ''));
  const inQuery = [...query].flatMap(([key, value]) =>
    key.includes('namespace') ? value.split(',') : (value.match(/(?<![\w-])[\w-]+(?=\/)/g) ?? []),
  );
  const isForModules = service?.toLowerCase() === 'modules';
  for (const name of [namespace, ...inQuery].map((each) => `${hostname}/${each}`)) {
    if (!isForModules && providers.isPublishedHere(name)) throw noOtherApi();
    const refusal = (isForModules ? namespaces : providers).refusalAtPublicRegistry(name);
    if (refusal) throw refusal;
  }
}

function noOtherApi(): LarderError {
  return new LarderError('NOT_FOUND', 'own modules and providers have no other API than the registry protocols');
}

/** Reads a path as the most lenient server would: some ignore empty segments, and parameters after a semicolon. */
function readSegments(path: string): string[] {
  const { pathname } = new URL(`https://localhost/${path}`); // resolves `.` and `..`
  const segments = decode(pathname).split('/');
  return segments.map((segment) => segment.replace(/;.*/s, '').trim()).filter(Boolean);
}
