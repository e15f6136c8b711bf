import { once } from 'node:events';
import { request } from 'node:http';
import type { Socket } from 'node:net';
import { unescape as percentDecode } from 'node:querystring';
import { responsiveTimeoutSignal } from '../../common/responsive-time.ts';
import { hostOf, portOf } from './proxy.ts';

/**
 * Asks an HTTP or SOCKS5 proxy to connect to the host of a URL. The proxy looks the name up.
 * @param socket is connected to the proxy, and afterwards to the host
 */
export async function openTunnel(socket: Socket, proxy: URL, url: URL, timeoutMs: number): Promise<void> {
  const [username, password] = [percentDecode(proxy.username), percentDecode(proxy.password)];
  if (proxy.protocol.startsWith('socks')) {
    const { SocksClient } = (await import('socks')).default;
    await SocksClient.createConnection({
      command: 'connect',
      existing_socket: socket,
      proxy: { type: 5, host: hostOf(proxy), port: portOf(proxy), userId: username, password },
      destination: { host: hostOf(url), port: portOf(url) },
      timeout: timeoutMs,
    }).catch(({ message }) => Promise.reject(new Error(message))); // its errors hold the password
    return;
  }
  const host = `${url.hostname}:${portOf(url)}`;
  const login = loginIn(proxy);
  const headers = { host, connection: 'keep-alive', ...(login && { 'proxy-authorization': login }) };
  const sent = request({ method: 'CONNECT', path: host, headers, createConnection: () => socket }).end();
  sent.on('error', () => {}); // ignores errors that come after the deadline
  const [{ statusCode }] = await once(sent, 'connect', { signal: responsiveTimeoutSignal(timeoutMs) });
  if (statusCode !== 200) throw new Error(`it answered ${statusCode}`);
}

/** Returns the user and password of a URL as the value of an Authorization header. */
export function loginIn({ username, password }: URL): string | undefined {
  return username || password ? basicLogin(percentDecode(username), percentDecode(password)) : undefined;
}

export function basicLogin(username: string, password: string): string {
  return `Basic ${Buffer.from(`${username}:${password}`).toString('base64')}`;
}
