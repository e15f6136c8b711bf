import { performance as nodePerformance } from 'node:perf_hooks';
import type { Background } from '../common/background.ts';
import type { Logger } from '../common/logger.ts';
import type { Metrics } from '../common/metrics.ts';
import { lostMs } from '../common/responsive-time.ts';

const PERIOD_MS = 5_000;
/** The periods of the last minute are counted, so that a short burst causes no warning. */
const COUNTED_PERIODS = 12;
const BUSY_PERIODS_TO_BEGIN = 11;
const BUSY_PERIODS_TO_END = 6;
/** A period is busy if the event loop worked for this share of it. Downloads fill the loop without delaying it much. */
const BUSY_UTILIZATION = 0.9;
/** A period is also busy if the loop was delayed for this share of it, as when other processes take the CPU. */
const BUSY_LOST_SHARE = 0.5;

const MESSAGE = 'this replica is overloaded, so clients are served slowly';
const HINT = 'give it a whole CPU core, add a replica, or set s3.redirect';

/** Notices when Larder itself has been short of CPU time for about a minute. */
export class Overload {
  /** Whether each of the last periods was busy. */
  private periods: boolean[] = [];
  private isOverloaded = false;

  constructor(
    private readonly logger: Pick<Logger, 'info' | 'warn'>,
    private readonly metrics: Metrics,
  ) {}

  start(background: Background): void {
    let before = readTotals();
    background.every('measuring the load', PERIOD_MS, () => {
      const now = readTotals();
      const shareOf = (key: keyof Totals): number => (now[key] - before[key]) / (now.elapsed - before.elapsed);
      this.record(shareOf('active') >= BUSY_UTILIZATION || shareOf('lost') >= BUSY_LOST_SHARE);
      before = now;
    });
  }

  listWarnings(): string[] {
    return this.isOverloaded ? [`${MESSAGE}; ${HINT}`] : [];
  }

  private record(isBusy: boolean): void {
    this.periods = [...this.periods, isBusy].slice(-COUNTED_PERIODS);
    const busy = this.periods.filter(Boolean).length;
    const isOverloaded = this.isOverloaded ? busy > BUSY_PERIODS_TO_END : busy >= BUSY_PERIODS_TO_BEGIN;
    if (isOverloaded === this.isOverloaded) return;
    this.isOverloaded = isOverloaded;
    this.metrics.overloaded.set(Number(isOverloaded));
    if (isOverloaded) this.logger.warn(MESSAGE, { hint: HINT });
    else this.logger.info('this replica is no longer overloaded');
  }
}

/** In milliseconds since the process started. */
type Totals = Record<'elapsed' | 'active' | 'lost', number>;

function readTotals(): Totals {
  return { elapsed: performance.now(), active: nodePerformance.eventLoopUtilization().active, lost: lostMs() };
}
