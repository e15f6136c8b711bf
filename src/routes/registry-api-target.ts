import { ifValid, Module, Provider } from '../address/address.ts';
import { canonicalModuleVersion, type Version } from '../address/version.ts';
import type { SharedParts } from '../kinds/kind.ts';
import type { Mirrors } from '../kinds/mirrors.ts';
import { confirmToken, type TokenParts } from '../mirror/forwarded-tokens.ts';
import type { RegistryParts } from '../mirror/registry-origin.ts';
import type { Client } from '../policy/identity/client.ts';
import { apiUrl } from '../upstream/registry/discovery.ts';
import type { Upstream } from '../upstream/upstream.ts';
import { refuseOwnNames } from './own-names.ts';

export interface RegistryApiParts
  extends RegistryParts,
    TokenParts,
    Pick<SharedParts, 'policy' | 'upstreams' | 'ownNamespaces'> {
  readonly mirrors: Mirrors;
}

/**
 * Applies the policy to a request for another API of a registry, such as `v1/modules/search?q=net`. The response for a
 * path that names no address may be about any address. So such a path needs a client that may read the whole registry,
 * and is sent with the mirror's credentials only if the whole registry is mirrored.
 * @returns where the request is passed on to, and with which credentials
 * @throws NOT_FOUND, or a refusal of the policy
 */
export async function locateApi(
  parts: RegistryApiParts,
  client: Client,
  hostname: string,
  path: string,
): Promise<{ upstream: Upstream; url: URL }> {
  refuseOwnNames(parts.ownNamespaces, client, hostname, path);
  const upstream = parts.upstreams.get(hostname, client.token);
  const mirror = parts.mirrors.for(client);
  const { address, version, isPlain } = parsePath(hostname, path) ?? {};
  if (address) {
    const mirrored = address instanceof Module ? mirror.openModule(address) : mirror.openProvider(address);
    if (version) await mirrored.checkWithCooldown(version);
  }
  // In `v2`, a segment that looks like a name may be the ID of anything.
  const isNamed = isPlain && path.startsWith('v1/');
  const refusal = !isNamed && parts.policy.refusal(client, { kind: 'provider', address: hostname });
  if (refusal) throw refusal;

  const url = apiUrl(await parts.discover(upstream), path, hostname);
  const name = `${hostname}/${path.replace(/\?.*/s, '')}`; // not the URL, whose path may hold a login
  if (client.addresses.length === 0)
    await confirmToken(parts, upstream, client, name, (asked) =>
      parts.upstreamClient.call({ ...asked, startsNoPause: true }, url),
    );
  if (isNamed || upstream.forwardsToken || parts.policy.mirrorsAll(hostname)) return { upstream, url };
  const certificates = () => ({ ...upstream.certificates(), cert: undefined, key: undefined });
  return { upstream: { ...upstream, token: async () => undefined, certificates }, url };
}

/**
 * Returns the address and version that a path names; undefined when it names none. A path with unusual characters is
 * not `isPlain`, because a registry might read it differently. The rules of the address still apply to it, but it is
 * also treated as a path that may be about any address.
 */
function parsePath(
  hostname: string,
  path: string,
): { address: Provider | Module; version: Version | undefined; isPlain: boolean } | undefined {
  const segments = path
    .replace(/\/?(?:\?.*)?$/s, '')
    .split('/')
    .map(decodeURIComponent);
  const isPlain = segments.every((segment) => /^[\p{L}\p{N}_][\p{L}\p{N}_.+-]*$/u.test(segment));
  // Some servers ignore empty segments, and parameters after a semicolon.
  const lenient = segments.map((segment) => segment.replace(/;.*/s, '').trim()).filter(Boolean);
  const [, kind, namespace = '', name = '', third = '', fourth = ''] = lenient;
  return ifValid(() => {
    if (kind === 'providers')
      return { address: Provider.parse(hostname, namespace, name), version: canonicalModuleVersion(third), isPlain };
    if (kind === 'modules') {
      const address = Module.parse(hostname, namespace, name, third);
      return { address, version: canonicalModuleVersion(fourth), isPlain };
    }
  });
}
