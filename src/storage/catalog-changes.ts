import { randomUUID } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import * as z from 'zod';
import { nextRunOf } from '../common/async.ts';
import type { Background } from '../common/background.ts';
import { parseDisposable } from '../common/json.ts';
import { type Files, readChanged, type TaggedText } from './files.ts';

const FILE = 'catalog/changes.json';
/** If another process overwrites a notice, its author writes it again for this long. */
const REPEAT_MS = 10_000;
const KEEP_MS = 60_000;

/** Maps `PROCESS DIRECTORY` to the time when that process last changed the directory, in epoch milliseconds. */
const noticesSchema = z.record(z.string(), z.number());

/**
 * Tells the processes that share a store which directories the other processes have changed. They all poll one small
 * file and add their notices to it. There is no lock: if a process finds that its notice was overwritten, it writes it
 * again.
 */
export class Changes {
  private readonly prefix = `${randomUUID().slice(0, 8)} `;
  private readonly unsent = new Set<string>();
  private readonly sent = new Map<string, number>();
  private seen: Record<string, number> | undefined;
  private readAt = Date.now();
  /** By `performance.now()`, so that a clock that is set back does not delay `close`. */
  private writtenAt = Number.NEGATIVE_INFINITY;
  /**
   * The polling interval while this process has notices to send. It is short enough for the other processes to see them
   * within two seconds.
   */
  private busyPauseMs = 0;
  private file: TaggedText | undefined;
  private exchangedAt = Number.NEGATIVE_INFINITY;
  /** The error of the last exchange, if it failed. */
  private failure: unknown;

  /** @param onGap called when this process may have missed notices */
  constructor(
    private readonly files: Files,
    private readonly onChange: (directory: string) => void,
    private readonly onGap: () => void,
  ) {}

  /** Starts polling. Once this resolves, every later change is reported. */
  async start(background: Background): Promise<void> {
    const { changesPollMs } = background.timing;
    this.busyPauseMs = changesPollMs / 2;
    await this.exchange();
    background.every('exchanging changes with other processes', changesPollMs / 10, async () => {
      const isBusy = this.unsent.size > 0 || this.sent.size > 0;
      // The pause is random, so that two replicas do not keep writing at the same moment.
      const pauseMs = isBusy ? this.busyPauseMs * (1 - Math.random() / 3) : changesPollMs;
      if (performance.now() - this.exchangedAt >= pauseMs) await this.exchange();
      if (this.failure) throw this.failure;
    });
  }

  announce(directory: string): void {
    this.unsent.add(directory);
  }

  /** Reads and sends notices now. Never rejects: after a failure, the next exchange catches up. */
  readonly exchange = nextRunOf(async (): Promise<void> => {
    try {
      await this.send(await this.receive());
      this.failure = undefined;
    } catch (error) {
      this.failure = error;
    }
    this.exchangedAt = performance.now();
  });

  /** Sends the remaining notices, and sends them again if another process has overwritten them. */
  async close(): Promise<void> {
    if (this.unsent.size === 0 && this.sent.size === 0) return;
    await this.exchange();
    await delay(Math.max(0, this.writtenAt + this.busyPauseMs - performance.now()));
    await this.exchange();
  }

  private async receive(): Promise<Record<string, number>> {
    this.file = await readChanged(this.files, FILE, this.file);
    const notices = parseDisposable(noticesSchema, this.file?.text) ?? {};
    const seen = this.seen ?? notices;
    for (const [key, time] of Object.entries(notices)) {
      if (seen[key] !== time && !key.startsWith(this.prefix)) this.onChange(key.slice(key.indexOf(' ') + 1));
    }
    if (Date.now() - this.readAt > KEEP_MS / 2) this.onGap();
    this.seen = notices;
    this.readAt = Date.now();
    return notices;
  }

  private async send(notices: Record<string, number>): Promise<void> {
    const now = Date.now();
    for (const [key, time] of this.sent) {
      if (now - time > REPEAT_MS) this.sent.delete(key);
      else if (notices[key] !== time) this.unsent.add(key.slice(this.prefix.length));
    }
    const recent = Object.entries(notices).filter(([, time]) => now - time < KEEP_MS);
    if (this.unsent.size === 0 && recent.length === Object.keys(notices).length) return;
    const directories = [...this.unsent];
    this.unsent.clear();
    for (const directory of directories) this.sent.set(this.prefix + directory, now);
    try {
      await this.files.writeText(FILE, JSON.stringify(Object.fromEntries([...recent, ...this.sent])));
      this.writtenAt = performance.now();
    } catch (error) {
      for (const directory of directories) this.unsent.add(directory);
      throw error;
    }
  }
}
