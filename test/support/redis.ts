import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, inject, vi } from 'vitest';
import { Metrics } from '../../src/common/metrics.ts';
import type { Config } from '../../src/settings/schema.ts';
import { Redis } from '../../src/storage/redis.ts';
import { silentLogger } from './parts.ts';
import { atEnd, freePort, start, temporaryDirectory } from './resources.ts';

/**
 * Starts a real Redis until the end of the test or the test file, if the machine has it.
 * @param options such as `--maxmemory 5mb`
 */
export async function startRedis(...options: string[]) {
  const port = await freePort();
  const args = [
    '--port',
    `${port}`,
    '--bind',
    '127.0.0.1',
    '--save',
    '',
    ...options.flatMap((text) => text.split(' ')),
  ];
  let server: ReturnType<typeof start>;
  const redis = {
    url: `redis://127.0.0.1:${port}`,
    port,
    command: (...words: string[]): string =>
      `${execFileSync('redis-cli', ['-p', `${port}`, ...words], { timeout: 5_000 })}`.trim(),
    /** Starts it again, empty, on the same port. */
    async start(): Promise<void> {
      server = start('redis-server', args);
      while (!server.output().includes('Ready to accept connections')) {
        if (server.child.exitCode !== null) throw new Error(`redis-server does not start:\n${server.output()}`);
        await delay(20);
      }
    },
    async kill(): Promise<void> {
      server.child.kill('SIGKILL');
      await server.exited;
    },
    /** Accepts connections, but answers nothing until `resume`. */
    pause: () => server.child.kill('SIGSTOP'),
    resume: () => server.child.kill('SIGCONT'),
  };
  if (!inject('missing').includes('redis-server')) await redis.start();
  return redis;
}

/** Starts a Sentinel that watches a master by the name `cache`, and decides alone. */
export async function startSentinel(masterPort: number, password: string): Promise<{ port: number; output(): string }> {
  const port = await freePort();
  const file = join(temporaryDirectory(), 'sentinel.conf');
  const lines = [
    `port ${port}`,
    'bind 127.0.0.1',
    `requirepass ${password}`,
    `sentinel monitor cache 127.0.0.1 ${masterPort} 1`,
    'sentinel down-after-milliseconds cache 1000',
  ];
  writeFileSync(file, lines.join('\n'));
  const { output } = start('redis-server', [file, '--sentinel']);
  await vi.waitFor(() => expect(output()).toContain('+monitor'), 10_000);
  return { port, output };
}

/** Connects as Larder does. Resolves after the first attempt. */
export async function openRedis(settings: Partial<Config['redis']> & { url: string }): Promise<Redis> {
  const defaults = { ca: null, passwordFile: null, sentinel: { username: null, password: null, passwordFile: null } };
  const redis = new Redis({ ...defaults, ...settings }, silentLogger(), new Metrics());
  atEnd(() => redis.close());
  await redis.ready;
  return redis;
}

/** Returns how many downloads of one file two replicas may make: one, or one each if Redis has failed or timed out. */
export function allowedDownloads(replicas: readonly { output(): string }[]): number {
  return replicas.some((replica) => replica.output().includes('Redis failed')) ? 2 : 1;
}
