/** How the mirror sends its client secret to the token endpoint of an OIDC provider. */
import type { ClientAuth, ServerMetadata } from 'openid-client';
import { basicLogin } from '../../upstream/network/tunnel.ts';

export interface ClientAuthentication {
  /** The name of the method, for messages. */
  readonly name: string;
  readonly apply: ClientAuth;
}

/**
 * Lists the ways to send a secret, the likeliest first. A provider lists its methods, but not the one that a client is
 * registered for. RFC 6749 has Basic credentials percent-encoded, but Google and GitLab compare them as they arrive.
 * @param secret undefined for a public client
 */
export function listAuthentications(
  server: ServerMetadata,
  clientId: string,
  secret: string | undefined,
): ClientAuthentication[] {
  const inBody: ClientAuth = (_server, _client, body) => {
    body.set('client_id', clientId);
    if (secret) body.set('client_secret', secret);
  };
  if (!secret) return [{ name: 'no secret', apply: inBody }];
  const inHeader =
    (encode: (text: string) => string): ClientAuth =>
    (_server, _client, _body, headers) =>
      headers.set('authorization', basicLogin(encode(clientId), encode(secret)));
  // This encoding leaves - _ . ~ alone, so most secrets are the same whether the provider decodes them or not.
  const basic = { name: 'client_secret_basic', apply: inHeader(encodeURIComponent) };
  const post = { name: 'client_secret_post', apply: inBody };
  const unencoded = { name: 'client_secret_basic without percent-encoding', apply: inHeader((text) => text) };
  const takesBasic = server.token_endpoint_auth_methods_supported?.includes('client_secret_basic') ?? true;
  const differs = encodeURIComponent(clientId + secret) !== clientId + secret;
  return [...(takesBasic ? [basic, post] : [post, basic]), ...(differs ? [unencoded] : [])];
}

/** Whether an error of openid-client says that the provider does not accept the client, whatever the request was. */
export function isClientRefused(error: unknown): boolean {
  const { name, status, error: code, cause } = error as Error & { status?: number; error?: string };
  if (name === 'AuthorizationResponseError') return false; // this error came with the browser's redirect
  const answered = status ?? (cause as { status?: number } | undefined)?.status;
  return code === 'invalid_client' || code === 'unauthorized_client' || (answered === 401 && code !== 'invalid_grant');
}
