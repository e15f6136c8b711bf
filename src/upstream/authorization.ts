/** Chooses the Authorization header of a request to an upstream. */
import { hasCode } from '../errors.ts';
import { loginIn } from './tunnel.ts';
import type { Upstream } from './upstream.ts';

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

/** Sends a request with that header. Sends it once more when the token has expired, or an IP allow list has refused it. */
export async function withAuthorization<T>(
  upstream: Upstream,
  url: URL,
  isApi: boolean,
  signal: AbortSignal,
  send: (authorization: string | undefined) => Promise<T>,
): Promise<T> {
  const sendPatiently = (header: string | undefined): Promise<T> =>
    header && upstream.retryNewToken
      ? upstream.retryNewToken(tokenIn(header), signal, () => send(header))
      : send(header);
  const authorization = await authorizationFor(upstream, url, isApi);
  try {
    return await sendPatiently(authorization);
  } catch (error) {
    if (!authorization || !hasCode(error, 'UPSTREAM_REFUSED')) throw error;
    if (error.answer?.meaning === 'IP allow list' && upstream.isPublic?.(url)) return send(undefined);
    if (error.answer?.status === 401 && upstream.renewToken?.(tokenIn(authorization)))
      return sendPatiently(await authorizationFor(upstream, url, isApi));
    throw error;
  }
}

function tokenIn(authorization: string): string {
  return authorization.replace(/^Bearer /, '');
}
