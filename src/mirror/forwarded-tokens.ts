import type { HostState } from '../cache/host-state.ts';
import type { MetadataCache } from '../cache/metadata-cache.ts';
import type { Validity } from '../cache/validity.ts';
import { hasCode, ignoreNotFound, LarderError } from '../common/errors.ts';
import type { Client } from '../policy/identity/client.ts';
import type { Config } from '../settings/schema.ts';
import type { Upstream } from '../upstream/upstream.ts';

export interface TokenParts {
  /** Caches whether a token may see an address. Only in memory, because each CI job may have a new token. */
  readonly permissions: MetadataCache;
  readonly freshness: Config['freshness'];
}

/**
 * Checks that a registry with `credentials.forward` lets the client's token see an address. A client that has no rights
 * at the mirror itself is accepted only if the registry really checks tokens for that address.
 * @param name the address that the client has requested
 * @param request sends a request for that address to the registry
 * @param options as for `MetadataCache.read`
 * @throws UNAUTHENTICATED, or what `request` throws
 */
export async function confirmToken(
  { permissions, freshness }: TokenParts,
  upstream: Upstream,
  client: Client,
  name: string,
  request: (upstream: Upstream) => Promise<unknown>,
  options: { startedAt?: number; validity?: Validity; hosts?: HostState } = {},
): Promise<void> {
  const isVisibleWith = async (token: string | undefined) => {
    try {
      await request({ ...upstream, token: async () => token });
      return true;
    } catch (error) {
      if (hasCode(error, 'UPSTREAM_REFUSED')) return false;
      throw error;
    }
  };
  const key = `access ${name} ${client.token ? client.id : ''}`;
  const checkToken = () => isVisibleWith(client.token);
  const { value: maySee } = await permissions.read(key, freshness.versions, checkToken, {
    ...options,
    isComplete: Boolean,
  });
  if (!maySee) {
    throw new LarderError('UNAUTHENTICATED', `${upstream.hostname} refuses ${name} to this client`, {
      hint: `it needs a token of ${upstream.hostname}`,
    });
  }
  if (client.addresses.length > 0) return;

  // If the address is public, the registry's success says nothing about the client's token. Try without a token before
  // trying a wrong one, because registries lock out callers that send many wrong tokens.
  const isPublic = async () => (await isVisibleWith(undefined)) && isVisibleWith('not-a-token');
  const checkPublic = () => isPublic().catch(ignoreNotFound);
  if ((await permissions.read(`public ${name}`, freshness.versions, checkPublic, options)).value) {
    throw new LarderError('UNAUTHENTICATED', `${upstream.hostname} does not check tokens for ${name}`, {
      hint: 'it needs a token of this mirror',
    });
  }
}
