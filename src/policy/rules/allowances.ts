import * as z from 'zod';
import { hostnameHint, isHostname, KIND_NAMES, Pattern, parsePatterns, type Subject } from '../../address/pattern.ts';
import { canonicalModuleVersion, type Version } from '../../address/version.ts';
import { LarderError } from '../../common/errors.ts';
import { remember } from '../../common/remember.ts';
import { type State, type StateFile, textAcceptedBy } from '../../storage/state.ts';
import { KIND_RULES } from './kind-rules.ts';
import type { Rules } from './rules.ts';

export const allowanceSchema = z.object({
  pattern: textAcceptedBy(parseRelease),
  reason: z.string().optional(),
  by: z.string().describe('The name of the operator'),
  at: z.iso.datetime(),
});
export type Allowance = z.infer<typeof allowanceSchema>;

export const ALLOWANCES_FILE: StateFile<readonly Allowance[]> = {
  path: 'state/allowed.json',
  schema: z.array(allowanceSchema),
  initial: [],
};

/** The versions that operators have exempted from their cooldown. No other rule is affected. */
export class Allowances {
  /** The parsed patterns of a value of the state. */
  private readonly parsed = new WeakMap<readonly Allowance[], (subject: Subject) => boolean>();

  constructor(
    private readonly rules: Rules,
    private readonly state: State<readonly Allowance[]>,
  ) {}

  /** @throws STORAGE */
  list(): Promise<readonly Allowance[]> {
    return this.state.read();
  }

  /** Whether a version is exempt. Always false until the file has been read. */
  covers(subject: Subject): boolean {
    if (!this.state.isKnown) return false;
    const { value } = this.state;
    const isAllowed = remember(this.parsed, value, () => parsePatterns(value.map(({ pattern }) => pattern)));
    return isAllowed(subject);
  }

  /** Returns a function that tells whether the allowances are still the same. */
  watch(): () => boolean {
    return this.state.watch();
  }

  /** Exempts all of these versions or none. @throws INVALID_ADDRESS, STORAGE */
  async add(patterns: readonly string[], reason: string | undefined, by: string): Promise<void> {
    const unknown = patterns.find((text) => this.expand(text).length === 0);
    if (unknown !== undefined)
      throw new LarderError('INVALID_ADDRESS', `${spell(unknown)} is not mirrored here`, {
        hint: hostnameHint(new Pattern(unknown)),
      });
    const at = new Date().toISOString();
    const added = new Map(patterns.map((text) => [keyOf(text), { pattern: spell(text), reason, by, at }]));
    await this.state.update((all) => [...all.filter(({ pattern }) => !added.has(keyOf(pattern))), ...added.values()]);
  }

  /** Removes all of these allowances or none. @throws INVALID_ADDRESS, NOT_FOUND, STORAGE */
  async remove(patterns: readonly string[]): Promise<void> {
    const keys = patterns.map(keyOf);
    await this.state.update((all) => {
      const unknown = keys.find((key) => !all.some(({ pattern }) => keyOf(pattern) === key));
      if (unknown === undefined) return all.filter(({ pattern }) => !keys.includes(keyOf(pattern)));
      const hint = 'larder allow lists what was; cooldown.allow is changed in the configuration file';
      throw new LarderError('NOT_FOUND', `${unknown} was not let in`, { hint });
    });
  }

  /**
   * Lists the address and version that a pattern names, once for each host that it matches. If any of these hosts
   * mirrors the address, the others are left out.
   * @throws INVALID_ADDRESS
   */
  expand(text: string): { address: string; version: Version }[] {
    const { path, version } = parseRelease(text);
    const pattern = new Pattern(text);
    const subjects = KIND_NAMES.flatMap((kind) =>
      KIND_RULES[kind].listAddresses(this.rules, pattern, path).map((address) => ({ kind, address })),
    );
    const mirrored = subjects.filter((subject) => !KIND_RULES[subject.kind].notMirrored(this.rules, subject));
    return (mirrored.length > 0 ? mirrored : subjects).map(({ address }) => ({ address, version }));
  }
}

/**
 * Parses a pattern for one version of one address. A wider pattern would also exempt versions that are not published
 * yet. The path keeps its case, because a module is stored as it is spelled.
 * @throws INVALID_ADDRESS
 */
function parseRelease(text: string): { host: string; path: string; version: Version } {
  const pattern = new Pattern(text);
  const [host = '', ...parts] = pattern.parts;
  if (!isHostname(host)) throw pattern.invalid(hostnameHint(pattern));
  const version = canonicalModuleVersion(pattern.constraints.replace(/^=\s*/, ''));
  if (version === undefined || ![2, 3].includes(parts.length) || parts.some((part) => part.includes('*'))) {
    throw new LarderError('INVALID_ADDRESS', `${JSON.stringify(text.slice(0, 100))} does not name one version`, {
      hint: "write it like '*/hashicorp/aws 5.1.0', in quotes; wider exceptions belong in cooldown.allow",
    });
  }
  const path = parts.join('/');
  const start = text.indexOf('/') + 1;
  const written = text.slice(start, start + path.length);
  return { host, path: written.toLowerCase() === path ? written : path, version };
}

function spell(text: string): string {
  const { host, path, version } = parseRelease(text);
  return `${host}/${path} ${version}`;
}

function keyOf(text: string): string {
  const { host, path, version } = parseRelease(text);
  return `${host}/${path.toLowerCase()} ${version}`;
}
