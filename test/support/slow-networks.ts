/** Parts of a company's network that delay requests without failing them. */
import { spawnSync } from 'node:child_process';
import { randomInt } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { connect, createServer } from 'node:net';
import { join } from 'node:path';
import { pipeline } from 'node:stream/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { startNameserver } from './nameserver.ts';
import { listen } from './proxy.ts';
import type { Handler, Registry } from './registry.ts';
import { atEnd, temporaryDirectory } from './resources.ts';

const PIECE_BYTES = 4096;
const NAMESPACES = ['--map-root-user', '--mount'];

/** Sends the first 4 kB of a body at once and the rest later, as a proxy with a virus scanner does. */
export function scanFor(ms: number): Handler {
  return (_req, _res, next) =>
    next(async function* (body) {
      yield body.subarray(0, PIECE_BYTES);
      await delay(ms);
      yield body.subarray(PIECE_BYTES);
    });
}

/** Delays every other response for each URL, beginning with the first. */
export function everyOtherLate(ms: number): Handler {
  const wasLate = new Set<string | undefined>();
  return ({ url }, _res, next) => {
    if (wasLate.delete(url)) return next();
    wasLate.add(url);
    setTimeout(next, ms);
  };
}

/** Starts a link to the registry's proxy, whose bandwidth all connections share. Returns the URL for `HTTPS_PROXY`. */
export async function startNarrowLink(registry: Registry, bytesPerSecond: number): Promise<string> {
  let freeAt = 0;
  async function* throttle(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
    for await (const chunk of chunks) {
      for (let start = 0; start < chunk.length; start += PIECE_BYTES) {
        const piece = chunk.subarray(start, start + PIECE_BYTES);
        const now = performance.now();
        freeAt = Math.max(freeAt, now) + (piece.length * 1_000) / bytesPerSecond;
        await delay(freeAt - now);
        yield piece;
      }
    }
  }
  const server = createServer((client) => {
    const proxy = connect({ port: Number(new URL(registry.proxy).port), host: '127.0.0.1', allowHalfOpen: true });
    client.pipe(proxy); // a pipeline would cut off what is still on the link when the host closes
    pipeline(proxy, throttle, client).catch(() => client.destroy());
  });
  return `http://${await listen(server)}`;
}

/**
 * Starts two nameservers on loopback addresses. The first is silent, and the second resolves every name to 127.0.0.1.
 * @returns a function that makes a script, which runs a program with these nameservers in a mount namespace of its own;
 *   undefined if this user may not create namespaces or listen on port 53
 */
export async function startSilentFirstNameserver(): Promise<((program: string) => string) | undefined> {
  if (spawnSync('unshare', [...NAMESPACES, 'true']).status !== 0) return undefined;
  const subnet = `127.${randomInt(1, 255)}.${randomInt(256)}`;
  for (const [index, result] of ['silent', '127.0.0.1'].entries()) {
    const server = await startNameserver(`${subnet}.${index + 1}`, () => result).catch(() => undefined);
    if (!server) return undefined;
    atEnd(() => server.close());
  }
  const files = {
    'resolv.conf': `nameserver ${subnet}.1\nnameserver ${subnet}.2\n`,
    'nsswitch.conf': 'hosts: files dns\n',
  };
  return (program) => {
    const directory = temporaryDirectory();
    for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
    const mounts = Object.keys(files).map((name) => `mount --bind "${directory}/${name}" /etc/${name}`);
    const inside = [...mounts, 'exec "$0" "$@"'].join('; ');
    const script = `#!/bin/sh\nexec unshare ${NAMESPACES.join(' ')} sh -ec '${inside}' "${program}" "$@"\n`;
    writeFileSync(join(directory, 'run'), script, { mode: 0o755 });
    return join(directory, 'run');
  };
}
