import * as z from 'zod';
import { unlessLate } from '../async.ts';
import { parseDisposable } from '../json.ts';
import type { Logger } from '../logger.ts';
import { updateText } from '../storage/file-lock.ts';
import type { Files } from '../storage/files.ts';
import type { Redis } from '../storage/redis.ts';
import { LONGEST_PAUSE_MS, type Pause, pauseSchema, scopeOf } from './pause.ts';

const FILE = 'state/pauses.json';
const REDIS_KEY = 'larder1:pauses';
/** How long a request waits for the store or Redis. */
const WAIT_MS = 500;
/** How far the clock of another replica may be ahead. */
const CLOCK_SKEW_MS = 60_000;

const pausesSchema = z.array(pauseSchema.extend({ origin: z.url() }));
export type HostPause = Pause & { readonly origin: string };

interface SharedPausesOptions {
  readonly files: Files;
  readonly redis: Redis | undefined;
  /** How long a read of the store is used. A bucket charges for each one. */
  readonly storeMs: number;
  readonly logger: Pick<Logger, 'warn'>;
}

/**
 * Tells other replicas, commands and the next start which pauses hosts have asked for. They are kept in the store, and
 * copied to Redis, which is faster to ask. Neither method rejects: without both, each process keeps only its own pauses.
 */
export class SharedPauses {
  private known: HostPause[] = [];
  private reading: Promise<unknown> | undefined;
  private writing: Promise<unknown> = Promise.resolve();
  private storeReadAt = Number.NEGATIVE_INFINITY;

  constructor(private readonly options: SharedPausesOptions) {}

  /** Returns the pauses that any replica has been asked for. Some of them may be over. */
  async read(): Promise<readonly HostPause[]> {
    this.reading ??= unlessLate(WAIT_MS, this.fetch());
    await this.reading;
    return this.known;
  }

  async add(pause: HostPause): Promise<void> {
    this.known = merge([...this.known, pause]);
    this.writing = this.writing.then(() => this.write());
    await unlessLate(WAIT_MS, this.writing);
  }

  async close(): Promise<void> {
    await unlessLate(WAIT_MS, this.writing);
  }

  private async fetch(): Promise<void> {
    const { redis } = this.options;
    const inRedis = await redis?.guard.attempt('read', () => redis.client.get(REDIS_KEY));
    this.learn(inRedis === undefined ? await this.readStore() : (inRedis ?? undefined));
    this.reading = undefined;
  }

  private async readStore(): Promise<string | undefined> {
    const { files, storeMs } = this.options;
    if (performance.now() - this.storeReadAt < storeMs) return undefined;
    this.storeReadAt = performance.now();
    return files.readText(FILE).catch(() => undefined); // `StateStore` reports a store that fails
  }

  private async write(): Promise<void> {
    const { files, redis, logger } = this.options;
    const expiration = { type: 'PX', value: LONGEST_PAUSE_MS } as const;
    await redis?.guard.attempt('write', async () => {
      const text = this.learn((await redis.client.get(REDIS_KEY)) ?? undefined);
      await redis.client.set(REDIS_KEY, text, { expiration });
    });
    await updateText(files, FILE, (text) => this.learn(text)).catch((error) =>
      logger.warn('the pause that a host has asked for cannot be stored for other replicas', { error }),
    );
  }

  /** Adds the pauses in a text to the known ones, and returns the text for all of them. */
  private learn(text: string | undefined): string {
    this.known = merge([...this.known, ...(parseDisposable(pausesSchema, text) ?? [])]);
    return JSON.stringify(this.known);
  }
}

/** Keeps the pause of each host and scope that ends last, unless it is over or longer than a pause can be. */
function merge(pauses: readonly HostPause[]): HostPause[] {
  const now = Date.now();
  const running = pauses.filter(({ until }) => until > now && until <= now + LONGEST_PAUSE_MS + CLOCK_SKEW_MS);
  const inOrder = running.sort((a, b) => a.until - b.until);
  return [...new Map(inOrder.map((pause) => [`${pause.origin} ${scopeOf(pause)}`, pause])).values()];
}
