import { explain } from '../../errors.ts';

/** One line of a diagnosis. */
export interface Check {
  /** Such as a hostname. */
  readonly subject: string;
  readonly name: string;
  readonly verdict: 'ok' | 'failed' | 'not checked';
  /** What was found; after a failure, with the fix. */
  readonly detail: string;
}

/** Returns what it has found, or why it could not look. Throws what is wrong. */
export type Step = readonly [name: string, run: () => Promise<string | { notChecked: string }>];

/** Runs steps of which each needs those before it. */
export async function runSteps(subject: string, steps: readonly Step[]): Promise<Check[]> {
  const checks: Check[] = [];
  for (const [name, run] of steps) {
    const failed = checks.find(({ verdict }) => verdict === 'failed');
    try {
      const found = failed ? { notChecked: `${failed.name} has failed` } : await run();
      const isOk = typeof found === 'string';
      checks.push({ subject, name, verdict: isOk ? 'ok' : 'not checked', detail: isOk ? found : found.notChecked });
    } catch (error) {
      checks.push({ subject, name, verdict: 'failed', detail: explain(error) });
    }
  }
  return checks;
}
