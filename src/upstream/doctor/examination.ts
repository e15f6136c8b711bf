import * as z from 'zod';
import { type ErrorCode, explain, LarderError } from '../../common/errors.ts';
import type { Infer } from '../../schemas.ts';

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

/** For errors that have no hint of their own, usually because they are worded for clients and not for operators. */
const FIXES: Partial<Record<ErrorCode, string>> = {
  NOT_FOUND: 'check the address, and that the credentials for this host may read it',
  NOT_ALLOWED: 'check include, exclude and privateNetwork in the settings for this host',
  UPSTREAM_UNREACHABLE:
    'try again later, and check that the host is up and that your firewall and HTTPS_PROXY let this machine reach it',
  UPSTREAM_REFUSED: 'check the credentials for this host',
  UPSTREAM_INVALID: 'check the URL in the settings for this host, and that no proxy or firewall responds in its place',
  STORAGE: "check that the storage is available, and that the server's user may read and write it",
};

function explainWithFix(error: unknown): string {
  if (error instanceof LarderError && error.hint) return explain(error);
  if (error instanceof LarderError && error.limited === 'mirror')
    return `${explain(error)}; wait until then, or end the pause with larder resume`;
  const fix = error instanceof LarderError ? FIXES[error.code] : undefined;
  return `${explain(error)}; ${fix ?? 'check the settings and files that belong to this check (docs/settings.md)'}`;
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
      checks.push({ subject, name, verdict: 'failed', detail: explainWithFix(error) });
    }
  }
  return checks;
}
