import type { HostState, MetadataCache } from '../cache/metadata-cache.ts';
import type { Validity } from '../cache/validity.ts';
import { hasCode, ignoreNotFound, LarderError } from '../errors.ts';
import type { Client } from '../policy/client.ts';
import type { Config } from '../settings/schema.ts';
import type { Upstream } from '../upstream/upstream.ts';

export interface TokenParts {
  /** Whether a registry shows an address to the owner of a token. In memory, because each CI job may have a new token. */
  readonly permissions: MetadataCache;
  readonly freshness: Config['freshness'];
}

/**
 * Asks a registry with `credentials.forward` whether it shows something to the client. A client that the mirror would
 * refuse passes only if the registry checks its token.
 * @param name what the client wants
 * @param request asks the registry for it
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
  const isShown = async (token: string | undefined) => {
    try {
      await request({ ...upstream, token: async () => token });
      return true;
    } catch (error) {
      if (hasCode(error, 'UPSTREAM_REFUSED')) return false;
      throw error;
    }
  };
  const key = `access ${name} ${client.token ? client.id : ''}`;
  const ask = () => isShown(client.token);
  const { value: maySee } = await permissions.read(key, freshness.versions, ask, { ...options, isComplete: Boolean });
  if (!maySee) {
    throw new LarderError('UNAUTHENTICATED', `${upstream.hostname} refuses ${name} to this client`, {
      hint: `it needs a token of ${upstream.hostname}`,
    });
  }
  if (client.addresses.length > 0) return;

  // A registry that shows the address to anybody has not checked the client's token. It is asked without a token first,
  // because registries lock out whoever sends many wrong ones.
  const isPublic = async () => (await isShown(undefined)) && isShown('not-a-token');
  const look = () => isPublic().catch(ignoreNotFound);
  if ((await permissions.read(`public ${name}`, freshness.versions, look, options)).value) {
    throw new LarderError('UNAUTHENTICATED', `${upstream.hostname} does not check tokens for ${name}`, {
      hint: 'it needs a token of this mirror',
    });
  }
}
