import { Pattern } from '../address/pattern.ts';

/** A pattern that names one registry, while clients can ask others for the same release. */
export interface Proposal {
  readonly pattern: string;
  /** Those that no pattern covers. */
  readonly otherRegistries: readonly string[];
  /** The same pattern for all registries. */
  readonly proposed: string;
}

/**
 * Finds the patterns that leave the same release at other registries out. Terraform and OpenTofu ask different registries
 * for the same `source`, so a rule for one of them misses the other CLI.
 * @param existing the patterns that are in force already
 * @throws INVALID_ADDRESS
 */
export function proposeAllRegistries(
  texts: readonly string[],
  existing: readonly string[],
  registries: readonly string[],
): Proposal[] {
  const all = [...texts, ...existing].map((text) => new Pattern(text));
  const spell = (constraints: string): string => constraints.replace(/\s/g, '').replace(/^=/, '');
  return texts.flatMap((text) => {
    const { parts, constraints } = new Pattern(text);
    const [host = '', ...path] = parts;
    if (!registries.includes(host) || path.every((part) => part === '*')) return [];
    const isCovered = (registry: string): boolean =>
      all.some(
        (other) =>
          other.matches([registry, ...path].join('/')) && ['', spell(constraints)].includes(spell(other.constraints)),
      );
    const otherRegistries = registries.filter((registry) => !isCovered(registry));
    const proposed = text.trim().replace(/^[^/]*/, '*');
    return otherRegistries.length > 0 ? { pattern: text, otherRegistries, proposed } : [];
  });
}
