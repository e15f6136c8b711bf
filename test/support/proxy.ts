import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { createServer as createHttpsServer } from 'node:https';
import { type AddressInfo, connect, createServer, type Server, type Socket } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { inject } from 'vitest';
import { atEnd } from './resources.ts';

/** Where a proxy leads every name: `localhost:PORT`. */
type Target = { readonly host: string };

/** Lets a server listen until the end of the test or the test file. Returns `127.0.0.1:PORT`. */
export async function listen(server: Server): Promise<string> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  atEnd(() => server.close());
  return `127.0.0.1:${(server.address() as AddressInfo).port}`;
}

/** Starts a proxy that ends every connection, for programs that must reach nothing but localhost. */
export async function startDeadEnd(): Promise<string> {
  return `http://${await listen(createServer((socket) => socket.destroy()))}`;
}

/** Starts a CONNECT proxy. @param login `USER:PASSWORD`, if it needs one */
export function startProxy(target: Target, { login = '', isSecure = false } = {}): Promise<string> {
  const [cert, key] = ['server.pem', 'server.key'].map((name) => readFileSync(join(inject('identity'), name)));
  const server: Server = isSecure ? createHttpsServer({ cert, key }) : createHttpServer();
  server.on('connect', ({ headers }, client: Socket) => {
    client.on('error', () => {});
    const isAllowed = !login || headers['proxy-authorization'] === `Basic ${btoa(login)}`;
    if (isAllowed) relay(client, target, 'HTTP/1.1 200 OK\r\n\r\n');
    else
      client.end(
        'HTTP/1.1 407 Proxy Authentication Required\r\nProxy-Authenticate: Basic\r\nConnection: close\r\nContent-Length: 0\r\n\r\n',
      );
  });
  return listen(server);
}

/** Starts a SOCKS5 proxy without a login (RFC 1928). */
export function startSocksProxy(target: Target): Promise<string> {
  const [noLogin, connected] = [Buffer.of(5, 0), Buffer.of(5, 0, 0, 1, 0, 0, 0, 0, 0, 0)];
  const server = createServer((client) => {
    client.once('data', () => client.once('data', () => relay(client, target, connected)).write(noLogin));
  });
  return listen(server);
}

/** Connects a proxy's client to the target. @param success what the client is sent first */
export function relay(client: Socket, { host }: Target, success: string | Buffer): void {
  const tunnel = connect(Number(host.split(':')[1]), '127.0.0.1', () => client.write(success));
  pipeline(client, tunnel, client).catch(() => client.destroy());
}
