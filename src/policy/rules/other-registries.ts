import * as z from 'zod';
import { Pattern } from '../../address/pattern.ts';
import { remember } from '../../common/remember.ts';
import type { Infer } from '../../schemas.ts';

/** A pattern that names one registry, while clients can get the same release from others. */
export const proposalSchema = z.object({
  pattern: z.string(),
  otherRegistries: z.array(z.string()).describe('The registries that no pattern covers'),
  proposed: z.string().describe('The same pattern for all registries'),
});
export type Proposal = Infer<typeof proposalSchema>;

/**
 * Finds the patterns that miss the same release at other registries. Terraform and OpenTofu use different registries
 * for the same `source`, so a rule for one of them misses the other CLI.
 * @param existing the patterns that are in force already
 * @throws INVALID_ADDRESS
 */
export function proposeAllRegistries(
  texts: readonly string[],
  existing: readonly string[],
  registries: readonly string[],
): Proposal[] {
  // Index the patterns by path, to compare each only with those that can cover it. One with a `*` may cover any.
  const byPath = new Map<string, Pattern[]>();
  for (const pattern of [...texts, ...existing].map((text) => new Pattern(text))) {
    const path = pattern.parts.slice(1).join('/');
    remember(byPath, path.includes('*') ? '' : path, () => []).push(pattern);
  }
  const spell = (constraints: string): string => constraints.replace(/\s/g, '').replace(/^=/, '');
  return texts.flatMap((text) => {
    const { parts, constraints } = new Pattern(text);
    const [host = '', ...path] = parts;
    if (!registries.includes(host) || path.every((part) => part === '*')) return [];
    const starts = ['', ...path.map((_, index) => path.slice(0, index + 1).join('/'))];
    const candidates = starts.flatMap((start) => byPath.get(start) ?? []);
    const isCovered = (registry: string): boolean =>
      candidates.some(
        (other) =>
          other.matches([registry, ...path].join('/')) && ['', spell(constraints)].includes(spell(other.constraints)),
      );
    const otherRegistries = registries.filter((registry) => !isCovered(registry));
    const proposed = text.trim().replace(/^[^/]*/, '*');
    return otherRegistries.length > 0 ? { pattern: text, otherRegistries, proposed } : [];
  });
}
