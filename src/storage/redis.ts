import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { setTimeout as delay } from 'node:timers/promises';
import KeyvRedis, { type RedisClientType } from '@keyv/redis';
import { LarderError } from '../common/errors.ts';
import type { Logger } from '../common/logger.ts';
import type { Metrics } from '../common/metrics.ts';
import { remember } from '../common/remember.ts';
import { withinResponsive } from '../common/responsive-time.ts';
import { Guard } from './guard.ts';
import { CONNECT_MS, connect, lookUpServers, type RedisSettings, reasonOf } from './redis-connection.ts';

const RECONNECT_AFTER_MS = 500;
/** If a process is killed while it holds a lease, the other processes wait this long. */
const LEASE_MS = 10_000;
const LEASE_POLL_MS = 200;

/** Extends a lease if this process still holds it. Extending it by 0 ms releases it. */
const EXTEND = `if redis.call('get', KEYS[1]) == ARGV[1] then return redis.call('pexpire', KEYS[1], ARGV[2]) end`;

/**
 * The errors of a server that responds but is not a working primary. After a failover, managed Redis keeps the old
 * connections open, and only a new connection reaches the new primary.
 */
const NOT_THE_PRIMARY = /^(?:READONLY|MASTERDOWN|LOADING|CLUSTERDOWN|NOAUTH)\b/;

/** The Redis that all replicas share. It only makes Larder faster: everything also works while it is down. */
export class Redis {
  readonly guard: Guard;
  /** Resolves when the first attempt to connect has succeeded or failed. */
  readonly ready: Promise<void>;
  /** The client, or the error that explains why there is no connection. */
  private connection: RedisClientType | LarderError = new LarderError('STORAGE', 'Redis has not answered yet');
  private life = new AbortController();
  private isClosed = false;
  /** The Keyv stores of the current connection, by namespace. */
  private readonly stores = new Map<string, KeyvRedis<string>>();

  constructor(
    settings: RedisSettings,
    logger: Logger,
    private readonly metrics: Metrics,
  ) {
    const onError = (error: unknown): void => {
      if (isNotThePrimary(error)) this.life.abort(error);
    };
    this.guard = new Guard('Redis', { kind: 'redis', timeoutMs: 500, pauseMs: 5_000, onError }, logger, metrics);
    this.ready = new Promise((resolve) => void this.stayConnected(settings, resolve));
  }

  /** @throws STORAGE, with the reason why there is no connection */
  get client(): RedisClientType {
    if (this.connection instanceof LarderError) throw this.connection;
    return this.connection;
  }

  /** Returns a Keyv store, which works until the current connection closes. @throws STORAGE */
  openStore(namespace: string): KeyvRedis<string> {
    return remember(this.stores, namespace, () => new KeyvRedis(this.client, { namespace, throwOnErrors: true }));
  }

  /**
   * Takes a lease, and returns the function that releases it. Returns undefined if another process holds the lease.
   * While Redis is down, every caller gets the lease.
   */
  async lease(name: string): Promise<(() => Promise<unknown>) | undefined> {
    const key = `larder1:lease:${name}`;
    const id = randomUUID();
    const options = { condition: 'NX', expiration: { type: 'PX', value: LEASE_MS } } as const;
    const answer = await this.guard.attempt('write', () => this.client.set(key, id, options));
    if (answer === null) return undefined;
    if (answer === undefined) this.metrics.unsharedLeases.inc();
    const extend = async (ms: number) => this.client.eval(EXTEND, { keys: [key], arguments: [id, `${ms}`] });
    const renewing = setInterval(() => void this.guard.attempt('write', () => extend(LEASE_MS)), LEASE_MS / 3);
    return () => {
      clearInterval(renewing);
      // Send this even while Redis is skipped, because a command that has timed out may still take or extend the lease.
      const releasing = extend(0);
      releasing.catch(() => {});
      return this.guard.attempt('write', () => releasing);
    };
  }

  /**
   * Waits for a lease, and returns the function that releases it. Returns undefined if another process still holds the
   * lease after `longestMs`.
   * @param isDone ends the wait early if it reports that the other process has done the work
   */
  async waitForLease(
    name: string,
    longestMs: number,
    { signal, isDone }: { signal?: AbortSignal; isDone?: () => Promise<boolean> } = {},
  ): ReturnType<Redis['lease']> {
    const deadline = performance.now() + longestMs;
    for (;;) {
      const endLease = await this.lease(name);
      if (endLease || performance.now() > deadline || (await isDone?.())) return endLease;
      await delay(LEASE_POLL_MS, undefined, { signal });
    }
  }

  close(): void {
    this.isClosed = true;
    this.life.abort();
  }

  private async stayConnected(settings: RedisSettings, onAttempt: () => void): Promise<void> {
    while (!this.isClosed) {
      this.life = new AbortController();
      const ended = once(this.life.signal, 'abort');
      try {
        await lookUpServers(settings);
        this.life.signal.throwIfAborted();
        const connecting = connect(settings, this.life).then(requirePrimary);
        this.connection = await withinResponsive(CONNECT_MS, connecting, () => new Error('no answer'));
        this.guard.reportSuccess();
        onAttempt();
      } catch (error) {
        this.life.abort(error);
      }
      await ended;
      this.stores.clear();
      this.connection = new LarderError('STORAGE', `no connection to Redis: ${reasonOf(this.life.signal.reason)}`, {
        hint: 'check redis in the configuration',
      });
      if (!this.isClosed) this.guard.reportFailure(this.connection);
      onAttempt();
      await delay(RECONNECT_AFTER_MS, undefined, { ref: false });
    }
  }
}

/** Tests a connection with a write that changes nothing, because a replica responds to PING and to reads too. */
async function requirePrimary(client: RedisClientType): Promise<RedisClientType> {
  await client.pExpire('larder1:probe', 1).catch((error) => isNotThePrimary(error) && Promise.reject(error));
  return client;
}

function isNotThePrimary(error: unknown): boolean {
  return error instanceof Error && NOT_THE_PRIMARY.test(error.message);
}
