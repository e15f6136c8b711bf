import { hasCode } from '../../common/errors.ts';
import { loginIn } from '../network/tunnel.ts';
import type { Upstream } from '../upstream.ts';

/**
 * Returns the Authorization header for a URL. Configured credentials go over HTTPS only.
 * @param isApi whether the URL gets the upstream's token, whatever its host
 */
export async function authorizationFor(upstream: Upstream, url: URL, isApi: boolean): Promise<string | undefined> {
  if (url.protocol !== 'https:') return loginIn(url);
  if (!isApi) return loginIn(url) ?? upstream.archiveLogin?.(url.host);
  const token = await upstream.token();
  return token ? `Bearer ${token}` : undefined;
}

/** Sends a request with that header. Sends it again if the token can be retried, or an IP allow list has refused it. */
export async function withAuthorization<T>(
  upstream: Upstream,
  url: URL,
  isApi: boolean,
  signal: AbortSignal,
  send: (authorization: string | undefined) => Promise<T>,
): Promise<T> {
  const authorization = await authorizationFor(upstream, url, isApi);
  const sendWithCurrentToken = async (): Promise<T> => send(await authorizationFor(upstream, url, isApi));
  if (!authorization) return send(undefined);
  try {
    return await (upstream.retryRefusedToken?.(sendWithCurrentToken, signal) ?? send(authorization));
  } catch (error) {
    const isBlockedByIp = hasCode(error, 'UPSTREAM_REFUSED') && error.answer?.meaning === 'IP allow list';
    if (isBlockedByIp && upstream.isPublic?.(url)) return send(undefined);
    throw error;
  }
}
