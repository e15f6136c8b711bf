import { explain, hasCode, LarderError } from '../common/errors.ts';
import { LIST_KINDS, NEEDS_EXAMPLE, type Needs } from '../terraform/needs.ts';
import { withoutToolSecrets } from '../terraform/request.ts';
import type { Item } from './findings.ts';
import { type PlanOptions, plan } from './plan.ts';
import { NO_MIRROR } from './record-needs.ts';

/** A request that takes longer to read is accepted, and its job reports any problems. */
const CHECK_MS = 10_000;
const LISTED_MISTAKES = 5;

/**
 * Checks that a request names at least one thing that could be warmed. Contacts no upstream.
 * @throws INVALID_REQUEST with the mistakes and an example
 */
export async function requireNeeds(needs: Needs, options: Omit<PlanOptions, 'mirror' | 'signal'>): Promise<void> {
  const isEmpty = !needs.files?.length && LIST_KINDS.every((kind) => !needs[kind]?.length);
  const mistakes = isEmpty ? [] : await explainIfUnusable(needs, options);
  if (!mistakes) return;
  const message = ['the request names nothing that can be warmed', ...mistakes.slice(0, LISTED_MISTAKES)].join('; ');
  throw new LarderError('INVALID_REQUEST', message, { hint: NEEDS_EXAMPLE });
}

/** Returns the mistakes of a request; undefined if it has a valid item. */
async function explainIfUnusable(
  needs: Needs,
  options: Omit<PlanOptions, 'mirror' | 'signal'>,
): Promise<string[] | undefined> {
  const signal = AbortSignal.timeout(CHECK_MS);
  const items: Item[] = [];
  const request = { ...needs, files: needs.files?.map(withoutToolSecrets) }; // a mistake must not quote them
  const coverage = await plan(request, { ...options, mirror: NO_MIRROR, signal }, (item) => items.push(item)).catch(
    (error) => (signal.aborted ? undefined : Promise.reject(error)),
  );
  if (!coverage) return undefined;
  const mistakes = coverage.problems.map(({ file, line, message }) => `${file}${line ? `:${line}` : ''}: ${message}`);
  for (const { find } of items) {
    const error = await find().catch((error: unknown) => error);
    if (!hasCode(error, 'INVALID_ADDRESS', 'INVALID_REQUEST')) return undefined;
    mistakes.push(explain(error));
  }
  return mistakes.length > 0 ? [...new Set(mistakes)] : [...coverage.notes];
}
