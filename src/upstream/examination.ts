import { explain } from '../errors.ts';

/** One line of a diagnosis. */
export interface Check {
  /** Such as a hostname. */
  readonly subject: string;
  readonly name: string;
  /** A warning is for what works, but loses something. */
  readonly verdict: 'ok' | 'warning' | 'failed' | 'not checked';
  /** What was found; after a failure, with the fix. */
  readonly detail: string;
}

/** What a step has found, or why it could not look. It is rejected with what is wrong. */
export type Outcome = Promise<string | { warning: string } | { notChecked: string }>;
export type Step = readonly [name: string, run: () => Outcome];

/** The checks of one host or part. */
export interface Examination {
  readonly subject: string;
  /** Each needs those before it. */
  readonly steps: readonly Step[];
  /** These need all of `steps`, but not each other. */
  readonly targets?: readonly Step[];
}

export async function examine({ subject, steps, targets = [] }: Examination): Promise<Check[]> {
  const checks: Check[] = [];
  for (const [name, run] of [...steps, ...targets]) {
    const failed = checks.slice(0, steps.length).find(({ verdict }) => verdict === 'failed');
    try {
      const found = failed ? { notChecked: `${failed.name} has failed` } : await run();
      if (typeof found === 'string') checks.push({ subject, name, verdict: 'ok', detail: found });
      else if ('warning' in found) checks.push({ subject, name, verdict: 'warning', detail: found.warning });
      else checks.push({ subject, name, verdict: 'not checked', detail: found.notChecked });
    } catch (error) {
      checks.push({ subject, name, verdict: 'failed', detail: explain(error) });
    }
  }
  return checks;
}
