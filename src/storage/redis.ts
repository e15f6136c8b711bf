import { randomUUID } from 'node:crypto';
import KeyvRedis, { createClient } from '@keyv/redis';
import type { Logger } from '../logger.ts';
import { Guard } from './guard.ts';

/** How long the others wait when a process with a lease is killed. */
const LEASE_MS = 10_000;

/** Extends a lease if this process still has it; 0 ms ends it. */
const EXTEND = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('pexpire', KEYS[1], ARGV[2]) end`;

/** The Redis of all replicas. Nothing depends on it except speed. */
export class Redis {
  readonly client;
  readonly guard: Guard;

  constructor(url: string, logger: Logger) {
    this.guard = new Guard('Redis', { timeoutMs: 500, pauseMs: 5_000 }, logger);
    this.client = createClient({
      url,
      disableOfflineQueue: true, // commands fail at once while Redis is away; the client reconnects by itself
      pingInterval: 1_000,
      socket: {
        connectTimeout: 1_000,
        socketTimeout: 3_000,
        reconnectStrategy: (attempts) => Math.min(50 * 2 ** attempts, 2_000),
      },
    });
    this.client.on('error', () => {}); // commands fail as well
    this.client.connect().catch(() => {});
  }

  /** Returns a store for Keyv. */
  openStore(namespace: string): object {
    return new KeyvRedis(this.client, { namespace, throwOnErrors: true });
  }

  /** Takes a lease, which everybody gets when Redis fails. Returns what ends it; undefined while another process has it. */
  async lease(name: string): Promise<(() => Promise<unknown>) | undefined> {
    const key = `larder1:lease:${name}`;
    const id = randomUUID();
    const options = { condition: 'NX', expiration: { type: 'PX', value: LEASE_MS } } as const;
    const answer = await this.guard.attempt(() => this.client.set(key, id, options));
    if (answer === null) return undefined;
    const extend = (ms: number) =>
      this.guard.attempt(() => this.client.eval(EXTEND, { keys: [key], arguments: [id, `${ms}`] }));
    const renewing = setInterval(() => void extend(LEASE_MS), LEASE_MS / 3);
    return () => {
      clearInterval(renewing);
      return extend(0);
    };
  }
}
