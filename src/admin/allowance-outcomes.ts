import * as z from 'zod';
import type { Version } from '../address/version.ts';
import { explain, hasCode } from '../common/errors.ts';
import type { Browse } from '../inventory/browse.ts';
import { OPERATOR } from '../policy/identity/client.ts';
import type { Allowances } from '../policy/rules/allowances.ts';
import type { Infer } from '../schemas.ts';

/** What clients get of a version after it was let in or taken back. */
export const allowanceOutcomeSchema = z.object({
  pattern: z.string().describe('As the operator has written it'),
  release: z.string().describe('The address at one registry, and the version'),
  state: z.enum(['offered', 'withheld', 'absent', 'unchecked']),
  message: z.string(),
});
export type AllowanceOutcome = Infer<typeof allowanceOutcomeSchema>;

/**
 * Returns an outcome for each registry that a pattern fits. If any registry lists the version, those that do not are
 * left out.
 * @param patterns maps each pattern as the operator wrote it to the result of `resolveMirrorName`
 */
export async function findOutcomes(
  patterns: ReadonlyMap<string, string>,
  allowances: Allowances,
  browse: Browse,
): Promise<AllowanceOutcome[]> {
  const findAll = async ([pattern, resolved]: [string, string]): Promise<AllowanceOutcome[]> => {
    const finding = allowances.expand(resolved).map(async ({ address, version }) => ({
      pattern,
      release: `${address} ${version}`,
      ...(await findOutcome(browse, address, version)),
    }));
    const outcomes = await Promise.all(finding);
    const isListed = outcomes.some(({ state }) => state === 'offered' || state === 'withheld');
    return isListed ? outcomes.filter(({ state }) => state !== 'absent') : outcomes;
  };
  return (await Promise.all(Array.from(patterns, findAll))).flat();
}

/**
 * Looks the version up as a client would. Never rejects: the allowance is already stored, and a failed request would be
 * missing from the audit log.
 */
async function findOutcome(
  browse: Browse,
  address: string,
  version: Version,
): Promise<Pick<AllowanceOutcome, 'state' | 'message'>> {
  try {
    const query = { address, version, stored: false, offset: 0, limit: 1 };
    const { selected, warnings } = await browse.versions(OPERATOR, query);
    if (!selected)
      return { state: 'absent', message: ['The mirror does not list this version.', ...warnings].join(' ') };
    if (selected.withheld) return { state: 'withheld', message: selected.withheld.reason };
    return { state: 'offered', message: selected.stored ? 'It is stored, and what is stored has no cooldown.' : '' };
  } catch (error) {
    const isRefused = hasCode(error, 'BLOCKED', 'NOT_ALLOWED', 'SEALED');
    const state = isRefused ? 'withheld' : hasCode(error, 'NOT_FOUND') ? 'absent' : 'unchecked';
    return { state, message: explain(error) };
  }
}
