import { unlessLate } from './async.ts';
import { explain } from './errors.ts';
import type { Logger } from './logger.ts';
import { TIMING, type Timing } from './timing.ts';

/** How long `close` waits for runs that ignore their abort signal. */
const CLOSE_WAIT_MS = 2_000;

/** Runs all periodic work of one Larder. */
export class Background {
  private readonly closing = new AbortController();
  private readonly timers = new Set<NodeJS.Timeout>();
  private readonly running = new Set<Promise<void>>();
  private readonly failed = new Map<string, string>();

  /** @param timing the intervals of the tasks, which tests shorten */
  constructor(
    private readonly logger: Pick<Logger, 'info' | 'warn'>,
    readonly timing: Timing = TIMING,
  ) {}

  /**
   * Runs a task again and again. The pause begins when a run ends, so the runs of one task never overlap. A failure is
   * logged once, and listed by `failures` until a run succeeds.
   * @param name says what the task does, such as `removing old answers`
   * @param run gets a signal that aborts on `close`
   * @param firstAfterMs the time before the first run
   */
  every(name: string, pauseMs: number, run: (signal: AbortSignal) => unknown, firstAfterMs: number = pauseMs): void {
    if (this.closing.signal.aborted) return;
    const timer = setTimeout(() => {
      this.timers.delete(timer);
      const running = this.attempt(name, run).then(() => {
        this.running.delete(running);
        this.every(name, pauseMs, run);
      });
      this.running.add(running);
    }, firstAfterMs).unref();
    this.timers.add(timer);
  }

  /** Returns one sentence for each task whose last run has failed. */
  failures(): readonly string[] {
    return Array.from(this.failed, ([name, reason]) => `${name} failed: ${reason}`);
  }

  /** Starts no further run, and waits for those under way. */
  async close(): Promise<void> {
    this.closing.abort();
    for (const timer of this.timers) clearTimeout(timer);
    await unlessLate(CLOSE_WAIT_MS, Promise.all(this.running));
  }

  private async attempt(name: string, run: (signal: AbortSignal) => unknown): Promise<void> {
    const { signal } = this.closing;
    try {
      await run(signal);
      if (this.failed.delete(name)) this.logger.info(`${name} works again`);
    } catch (error) {
      if (signal.aborted) return;
      if (!this.failed.has(name)) this.logger.warn(`${name} failed`, { error });
      this.failed.set(name, explain(error));
    }
  }
}
