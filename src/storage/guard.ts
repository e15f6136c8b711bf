import { explain } from '../common/errors.ts';
import type { Logger } from '../common/logger.ts';
import type { Metrics } from '../common/metrics.ts';
import { withinResponsive } from '../common/responsive-time.ts';

/** Errors are logged at most this often, because a store that is down fails on every request. */
const LOG_EVERY_MS = 5_000;

/** Wraps the calls to a store that may fail. Each call has a timeout, after which the store is skipped for a while. */
export class Guard {
  /** Why the last operation failed, or undefined if it succeeded. */
  failure: string | undefined;
  private readonly late: Error;
  private pausedUntil = 0;
  private silentUntil = 0;

  constructor(
    private readonly name: string,
    private readonly options: {
      readonly kind: 'redis' | 'embedded';
      readonly timeoutMs: number;
      readonly pauseMs: number;
      /** Is called with the error of each call that fails. */
      readonly onError?: (error: unknown) => void;
    },
    private readonly logger: Logger,
    private readonly metrics: Metrics,
  ) {
    this.late = new Error(`no answer within ${options.timeoutMs} ms`);
  }

  /** Resolves to undefined when the store fails or is skipped. */
  async attempt<T>(operation: 'read' | 'write', call: () => Promise<T>): Promise<T | undefined> {
    if (performance.now() < this.pausedUntil) return undefined;
    const endTimer = this.metrics.metadataSeconds.startTimer({ operation });
    try {
      const answer = await withinResponsive(this.options.timeoutMs, call(), () => this.late);
      this.reportSuccess();
      return answer;
    } catch (error) {
      if (error instanceof SyntaxError) return undefined; // a damaged document, which the next write replaces
      if (error === this.late) this.pausedUntil = performance.now() + this.options.pauseMs;
      this.metrics.metadataFailures.inc({ operation });
      this.reportFailure(error);
      this.options.onError?.(error);
      return undefined;
    } finally {
      endTimer();
    }
  }

  reportSuccess(): void {
    this.failure = undefined;
    this.metrics.metadataUp.set({ kind: this.options.kind }, 1);
  }

  reportFailure(error: unknown): void {
    this.failure = `${this.name} failed: ${explain(error)}`;
    this.metrics.metadataUp.set({ kind: this.options.kind }, 0);
    if (performance.now() < this.silentUntil) return;
    this.silentUntil = performance.now() + LOG_EVERY_MS;
    this.logger.warn(`${this.name} failed`, { error });
  }
}
