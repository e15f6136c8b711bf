import type { Logger } from '../common/logger.ts';
import type { Job } from './jobs.ts';
import { countFailures, outcomeOf } from './outcome.ts';

/** Logs one line for a job that is done or cancelled. */
export function logJobEnd(logger: Logger, job: Job): void {
  const failures = countFailures(job);
  const outcome = outcomeOf(job.state, failures);
  const count = (state: string): number => job.items.filter((item) => item.state === state).length;
  // A client sees the failure of its own job, so no operator has to act.
  logger.log(outcome === 'failed' && !job.startedBy ? 'warn' : 'info', 'a job ended', {
    job: job.id,
    operation: job.operation,
    name: job.name,
    outcome,
    ...(job.startedBy && { client: job.startedBy.name }),
    stored: count('stored'),
    present: count('present'),
    failures,
    ...(failures > 0 && { error: describeFirstFailure(job) }),
    ms: Date.now() - Date.parse(job.startedAt),
  });
}

/** Names one item or file of a failed job, with the reason. */
export function describeFirstFailure({ items, problems: [problem] }: Job): string {
  const failed = items.find(({ state }) => state === 'failed');
  if (failed) return `${failed.item}: ${failed.reason}`;
  return problem ? `${problem.file}: ${problem.message}` : 'the job ended before it reached all items';
}
