import { readFileSync } from 'node:fs';
import { get } from 'node:https';
import { cpus } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { createSecureContext } from 'node:tls';
import { expect, inject } from 'vitest';
import { start } from '../test/support/resources.ts';
import { init } from '../test/support/terraform.ts';
import { IS_SMALL, median, seconds } from './figures.ts';
import { pin } from './load.ts';

/** The CLIs give up on a connection or a document after this time. */
const TIMEOUT_MS = 10_000;
/** For how long new requests begin. The downloads go on until the last of these requests has ended. */
const RUSH_MS = IS_SMALL ? 2_000 : 12_000;
const secureContext = createSecureContext({ ca: readFileSync(join(inject('identity'), 'ca.pem')) });

export const INITS = 5;
export const CACHED_DOCUMENTS = 24;

export interface Server {
  readonly host: string;
  readonly url: string;
  readonly pid: number | undefined;
}

export interface Rush {
  readonly clients: number;
  readonly hasHalfCore?: boolean;
  readonly token?: string;
  readonly archivePath: string;
  /** The cached provider that `init` installs. */
  readonly provider: string;
  readonly uncachedPaths: readonly string[];
}

export interface Outcome {
  readonly failedInits: number;
  readonly failedDocuments: number;
  readonly refusedDownloads: number;
  readonly documentMs: number;
  readonly healthSeconds: number;
  /** In MB/s, including the time in which the clients connect. */
  readonly overallRate: number;
  /** In MB/s, at the end of the rush. */
  readonly steadyRate: number;
  readonly peakMegabytes: number;
}

/** Lets many clients download one archive, and measures how the server treats new connections meanwhile. */
export async function measureRush(server: Server, rush: Rush): Promise<Outcome> {
  const { clients, token, archivePath, provider, uncachedPaths } = rush;
  const headers: Record<string, string> = token ? { authorization: `Bearer ${token}` } : {};
  const time = (path = ''): Promise<number> => timeRequest(server.url + path, headers);
  const install = { door: 'mirror', cli: 'tofu', larder: server, timeoutMs: 60_000, ...(token && { token }) } as const;
  pin(server.pid);
  pin(process.pid, '1');
  const endThrottle = rush.hasHalfCore ? throttle(server.pid) : undefined;
  const options = ['-t', '1', '-c', `${clients}`, '-d', '120', '--timeout', '600'];
  const headerOptions = Object.entries(headers).flatMap((header) => ['-H', header.join(': ')]);
  // OpenSSL's default key exchange is X25519, as in the CLIs. The machine's settings may choose a much slower one.
  const env = { ...process.env, OPENSSL_CONF: '/dev/null' };
  const wrk = start('wrk', [...options, ...headerOptions, server.url + archivePath], { env });

  const [inits, cached, uncached, health, steadyRate] = await Promise.all([
    spread(INITS, () => init({ ...install, providers: [provider] })),
    spread(CACHED_DOCUMENTS, () => time(`/providers/${provider}/index.json`)),
    spread(uncachedPaths.length, (index) => time(uncachedPaths[index])),
    spread(CACHED_DOCUMENTS, () => time('/healthz')),
    delay(RUSH_MS).then(() => measureReadRate(wrk.child.pid, TIMEOUT_MS)),
  ]);
  wrk.child.kill('SIGINT');
  expect(await wrk.exited, wrk.output()).toBe(0);
  await endThrottle?.();
  pin(process.pid, `0-${cpus().length - 1}`);

  const [, rate = '', prefix = ''] = /Transfer\/sec: +([\d.]+)([KMG]?)B/.exec(wrk.output()) ?? [];
  const peakKibibytes = Number(/VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${server.pid}/status`, 'utf8'))?.[1]);
  const refusedDownloads = Number(/Non-2xx or 3xx responses: (\d+)/.exec(wrk.output())?.[1] ?? 0);
  return {
    failedInits: inits.filter(({ exitCode }) => exitCode !== 0).length,
    failedDocuments: [...cached, ...uncached].filter((ms) => ms === TIMEOUT_MS).length,
    refusedDownloads,
    documentMs: median(cached),
    healthSeconds: Math.max(...health) / 1_000,
    steadyRate,
    overallRate: (Number(rate) * 1024 ** ['', 'K', 'M', 'G'].indexOf(prefix)) / 1e6,
    peakMegabytes: (peakKibibytes * 1024) / 1e6,
  };
}

/** Returns how many MB a process reads in a second. */
async function measureReadRate(pid: number | undefined, ms: number): Promise<number> {
  const readBytes = (): number => Number(/rchar: (\d+)/.exec(readFileSync(`/proc/${pid}/io`, 'utf8'))?.[1]);
  const before = readBytes();
  const elapsed = await seconds(() => delay(ms));
  return (readBytes() - before) / 1e6 / elapsed;
}

/** Starts the calls at even intervals during the rush. A slow call does not delay the next one. */
function spread<T>(count: number, call: (index: number) => Promise<T>): Promise<T[]> {
  const callLater = (index: number): Promise<T> => delay(((index + 0.5) * RUSH_MS) / count).then(() => call(index));
  return Promise.all(Array.from({ length: count }, (_, index) => callLater(index)));
}

/** Sends a request over a new connection. Returns its time in milliseconds, or the timeout if it fails. */
function timeRequest(url: string, headers: Record<string, string>): Promise<number> {
  const startedAt = performance.now();
  const options = { headers, secureContext, agent: false, signal: AbortSignal.timeout(TIMEOUT_MS) };
  return new Promise((resolve) => {
    get(url, options, (response) => {
      const isGood = (): boolean => response.statusCode === 200 && response.complete;
      response.resume().on('close', () => resolve(isGood() ? performance.now() - startedAt : TIMEOUT_MS));
    }).on('error', () => resolve(TIMEOUT_MS));
  });
}

/** Stops a process for 50 ms in each 100 ms, as a CPU limit of half a core does. Returns the function that ends this. */
function throttle(pid: number | undefined): () => Promise<void> {
  const script = `let ticks = 0; setInterval(() => process.kill(${pid}, ticks++ % 2 ? 'SIGCONT' : 'SIGSTOP'), 50)`;
  const { child, exited } = start(process.execPath, ['-e', script]);
  return async () => {
    child.kill();
    await exited;
    process.kill(Number(pid), 'SIGCONT');
  };
}
