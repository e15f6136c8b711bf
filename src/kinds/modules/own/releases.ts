/** Which versions of an own module clients get. A pushed tag that is held back must not look like one that is lost. */

import * as z from 'zod';
import { compareVersions } from '../../../address/version.ts';
import type { Offer } from '../../../mirror/offer.ts';
import type { Withheld } from '../../../mirror/withheld.ts';
import { WithheldError } from '../../../policy/rules/withheld-error.ts';
import type { Infer } from '../../../schemas.ts';

export const releasesSchema = z.object({
  address: z.string(),
  versions: z.array(z.string()).describe('All that were found, the newest first'),
  held: z
    .array(z.object({ version: z.string(), reason: z.string() }))
    .describe('Those that a cooldown holds back, and until when'),
  refusal: z.string().optional().describe('Why clients get no version of the module, such as a block'),
});
export type Releases = Infer<typeof releasesSchema>;

/** Returns the versions that are withheld by a cooldown, the newest first. */
export function selectHeld(withheld: readonly Withheld[]): Releases['held'] {
  return withheld
    .flatMap(({ version, refusal }) =>
      refusal instanceof WithheldError && refusal.isCooldown ? { version, reason: refusal.reason } : [],
    )
    .sort((a, b) => compareVersions(b.version, a.version));
}

/** @param list lists the module as for an operator, to whom all rules apply @throws as `list`, except for a rule */
export async function readReleases(address: string, list: () => Promise<{ value: Offer }>): Promise<Releases> {
  try {
    const { versions, withheld } = (await list()).value;
    const found = new Set([...versions, ...withheld].map(({ version }) => version));
    return { address, versions: [...found].sort((a, b) => compareVersions(b, a)), held: selectHeld(withheld) };
  } catch (error) {
    if (!(error instanceof WithheldError)) throw error;
    return { address, versions: [], held: [], refusal: error.message };
  }
}
