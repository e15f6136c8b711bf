/** Lets a command find the server that runs on the same data directory, on the same machine. */
import { readFile, realpath, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { Server, type ServerOptions } from './admin-client.ts';

const FILE = 'server.json';

/** Records the port of this process. Never rejects: without the record, commands work directly on the store. */
export async function recordLocalServer(data: string, port: number): Promise<void> {
  await realpath(data)
    .then((directory) => writeFile(join(data, FILE), JSON.stringify({ directory, port, pid: process.pid })))
    .catch(() => {});
}

/**
 * Returns the options that reach the server, or undefined unless it responds and accepts the token. The token is sent
 * only to localhost, and only after the server has shown a certificate from the store's own CA.
 * @param givenToken is used if the store has no admin token
 */
export async function findLocalServer(data: string, givenToken?: string): Promise<ServerOptions | undefined> {
  try {
    const { directory, port, pid } = JSON.parse(await readFile(join(data, FILE), 'utf8'));
    if (directory !== (await realpath(data))) return undefined; // this is a copy of the server's store
    process.kill(pid, 0); // sends no signal, and throws if the process has ended
    const token = (await readFile(join(data, 'state/admin-token'), 'utf8').catch(() => givenToken ?? '')).trim();
    const [server, ca] = [`https://localhost:${Number(port)}`, resolve(data, 'tls/ca.pem')];
    await new Server(server, { token, source: 'input' }, ca).json('/admin/seal');
    return { server, token, ca };
  } catch {
    return undefined;
  }
}
