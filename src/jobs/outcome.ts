/** Tells whether a job has succeeded. Commands use it too, because a server before 0.5 sends no `outcome`. */

export const OUTCOMES = ['running', 'succeeded', 'failed', 'cancelled'] as const;
export type Outcome = (typeof OUTCOMES)[number];

/** The fields of a job that decide its outcome. */
interface Job {
  readonly state: 'running' | 'done' | 'cancelled';
  readonly items: readonly { readonly state: 'waiting' | 'present' | 'stored' | 'failed' }[];
  readonly problems: readonly unknown[];
}

/** Counts the items that have failed or were never reached, and the files that could not be checked. */
export function countFailures({ state, items, problems }: Job): number {
  const failed = items.filter((item) => item.state === 'failed' || (item.state === 'waiting' && state === 'done'));
  return failed.length + problems.length;
}

export function outcomeOf(state: Job['state'], failures: number): Outcome {
  if (state !== 'done') return state;
  return failures > 0 ? 'failed' : 'succeeded';
}
