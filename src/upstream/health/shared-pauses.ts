import { randomUUID } from 'node:crypto';
import * as z from 'zod';
import { unlessLate } from '../../common/async.ts';
import { parseDisposable } from '../../common/json.ts';
import type { Logger } from '../../common/logger.ts';
import { TIMING } from '../../common/timing.ts';
import type { Infer } from '../../schemas.ts';
import { updateText } from '../../storage/file-lock.ts';
import type { Files } from '../../storage/files.ts';
import type { Redis } from '../../storage/redis.ts';
import { type Identity, isClient } from './identity.ts';
import { LONGEST_PAUSE_MS, pauseSchema } from './pause.ts';

/** Release 0.5 uses these names without `-v2`. It must not read ours, because it applies a pause to all identities. */
const FILE = 'state/pauses-v2.json';
const REDIS_KEY = 'larder1:pauses-v2';
/** How far the clock of another replica may be ahead. */
const CLOCK_SKEW_MS = 60_000;
/** Responses to concurrent requests name almost the same end. They count as one pause. */
const SAME_END_MS = 500;
/** Clients can send any number of tokens. Only the pauses that end last are kept. */
const MAX_CLIENT_PAUSES = 500;

const recordSchema = pauseSchema.extend({
  id: z.string(),
  origin: z.url(),
  /** The upstream whose request got the response. */
  upstream: z.object({ hostname: z.string(), gitHost: z.string().optional() }),
  /** Set by an operator. The record is kept until `until`, so that no replica writes its own copy of the pause back. */
  isEnded: z.literal(true).optional(),
});
const recordsSchema = z.array(recordSchema);
export type PauseRecord = Infer<typeof recordSchema>;

interface Sharing {
  readonly files: Files;
  readonly redis: Redis | undefined;
  /** The minimum time between two reads of the store, because a bucket charges for each one. */
  readonly storeMs: number;
  readonly logger: Pick<Logger, 'warn'>;
}

/**
 * The record of all pauses, which `HostHealth` keeps. It is shared with other replicas, commands and the next start
 * through the store, and copied to Redis, which is faster to read. While both fail, each process has only its own pauses.
 */
export class SharedPauses {
  private records: PauseRecord[] = [];
  private reading: Promise<unknown> | undefined;
  private writing: Promise<unknown> = Promise.resolve();
  private storeReadAt = Number.NEGATIVE_INFINITY;

  /**
   * @param sharing without it, the pauses stay in this process
   * @param waitMs how long a request waits for the store or Redis
   */
  constructor(
    private readonly sharing?: Sharing,
    private readonly waitMs: number = TIMING.sharedPausesMs,
  ) {}

  /** Lists the running pauses as of the last `read`, in the order of their ends. */
  list(): PauseRecord[] {
    return this.records.filter(({ until, isEnded }) => !isEnded && Date.now() < until);
  }

  /** Returns the running pause of an identity at a host that ends last. */
  find(origin: string, identity: Identity): PauseRecord | undefined {
    return this.list().findLast((pause) => pause.origin === origin && pause.identity === identity);
  }

  /** Reads the pauses that other processes have started and ended. Never rejects. */
  async read(): Promise<void> {
    if (this.sharing) this.reading ??= unlessLate(this.waitMs, this.fetch(this.sharing));
    await this.reading;
  }

  /** Never rejects. */
  async add(pause: Omit<PauseRecord, 'id'>): Promise<void> {
    const running = this.find(pause.origin, pause.identity);
    if (running && pause.until < running.until + SAME_END_MS) return;
    this.records = merge([...this.records, { ...pause, id: randomUUID() }]);
    this.writing = this.writing
      .then(() => this.write())
      .catch((error) =>
        this.sharing?.logger.warn('the pause that a host has asked for cannot be stored for other replicas', { error }),
      );
    await unlessLate(this.waitMs, this.writing);
  }

  /** Ends the matching pauses at all replicas, and returns them. @throws STORAGE */
  async end(matches: (pause: PauseRecord) => boolean): Promise<PauseRecord[]> {
    await this.read();
    this.learn(await this.sharing?.files.readText(FILE)); // `read` may have skipped the store
    const ended = this.list().filter(matches);
    this.records = merge([...this.records, ...ended.map((pause) => ({ ...pause, isEnded: true as const }))]);
    await this.write(); // also if nothing matches, because the write of an earlier call may have failed
    return ended;
  }

  async close(): Promise<void> {
    await unlessLate(this.waitMs, this.writing);
  }

  private async fetch(sharing: Sharing): Promise<void> {
    const { redis } = sharing;
    const inRedis = await redis?.guard.attempt('read', () => redis.client.get(REDIS_KEY));
    this.learn(inRedis ?? undefined);
    // Writes to Redis take no lock and may fail, so only the store is sure to know that a pause was ended.
    if (inRedis === undefined || this.list().length > 0) this.learn(await this.readStore(sharing));
    this.reading = undefined;
  }

  private async readStore({ files, storeMs }: Sharing): Promise<string | undefined> {
    if (performance.now() - this.storeReadAt < storeMs) return undefined;
    this.storeReadAt = performance.now();
    return files.readText(FILE).catch(() => undefined); // `StateStore` reports a store that fails
  }

  private async write(): Promise<void> {
    if (!this.sharing) return;
    const { files, redis } = this.sharing;
    const expiration = { type: 'PX', value: LONGEST_PAUSE_MS } as const;
    await redis?.guard.attempt('write', async () => {
      const text = this.learn((await redis.client.get(REDIS_KEY)) ?? undefined);
      await redis.client.set(REDIS_KEY, text, { expiration });
    });
    await updateText(files, FILE, (text) => this.learn(text));
  }

  /** Adds the records in a text to the known ones, and returns the text for all of them. */
  private learn(text: string | undefined): string {
    this.records = merge([...this.records, ...(parseDisposable(recordsSchema, text) ?? [])]);
    return JSON.stringify(this.records);
  }
}

/** Keeps one copy of each record, and prefers an ended one. Drops those that are over or longer than a pause can be. */
function merge(records: readonly PauseRecord[]): PauseRecord[] {
  const now = Date.now();
  const byId = new Map<string, PauseRecord>();
  for (const record of records) {
    const isCurrent = record.until > now && record.until <= now + LONGEST_PAUSE_MS + CLOCK_SKEW_MS;
    if (isCurrent && !byId.get(record.id)?.isEnded) byId.set(record.id, record);
  }
  const inOrder = [...byId.values()].sort((a, b) => a.until - b.until);
  const surplus = new Set(inOrder.filter(({ identity }) => isClient(identity)).slice(0, -MAX_CLIENT_PAUSES));
  return inOrder.filter((record) => !surplus.has(record));
}
