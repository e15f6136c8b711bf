import * as z from 'zod';
import { explain } from '../errors.ts';
import type { Infer } from '../schemas.ts';

/** One line of a diagnosis. */
export const checkSchema = z.object({
  subject: z.string().describe('Such as a hostname'),
  name: z.string(),
  verdict: z.enum(['ok', 'warning', 'failed', 'not checked']).describe('With a warning it works, but with a drawback'),
  detail: z.string().describe('What was found; after a failure, with the fix'),
});
export type Check = Infer<typeof checkSchema>;

/** What a step has found, or why it could not check. A step that fails rejects with the error. */
export type Outcome = Promise<string | { warning: string } | { notChecked: string }>;
export type Step = readonly [name: string, run: () => Outcome];

/** The checks of one host or part. */
export interface Examination {
  readonly subject: string;
  /** They run in order. After one has failed, the rest are reported as not checked. */
  readonly steps: readonly Step[];
  /** They run once all of `steps` have passed. A failure of one does not stop the others. */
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
