import * as z from 'zod';
import { type Module, type Provider, parseAddress } from '../address/address.ts';
import type { Cli } from '../address/cli.ts';
import { hostnameHint, isHostname, Pattern, parsePatterns, type Subject } from '../address/pattern.ts';
import { isToolAddress, TOOL_HOST, Tool, type ToolList } from '../address/tool.ts';
import { canonicalModuleVersion, type Version } from '../address/version.ts';
import { LarderError } from '../errors.ts';
import { type State, type StateFile, textAcceptedBy } from '../storage/state.ts';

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

/** The versions that operators have let in before their cooldown ends. No other rule is affected. */
export class Allowances {
  private stored: readonly Allowance[] | undefined;
  private isAllowed: (subject: Subject) => boolean = () => false;

  /**
   * @param registries the hostnames of all that is mirrored and has versions
   * @param clis those that are mirrored
   * @param tools those that are listed
   */
  constructor(
    private readonly registries: readonly string[],
    private readonly state: State<readonly Allowance[]>,
    private readonly clis: readonly Cli[] = [],
    private readonly tools?: ToolList,
  ) {}

  /** @throws STORAGE */
  list(): Promise<readonly Allowance[]> {
    return this.state.read();
  }

  /** Lets nothing in while the file has never been read. */
  covers(subject: Subject): boolean {
    if (!this.state.isKnown) return false;
    if (this.stored !== this.state.value) {
      this.stored = this.state.value;
      this.isAllowed = parsePatterns(this.stored.map(({ pattern }) => pattern));
    }
    return this.isAllowed(subject);
  }

  /** Returns a function that tells whether the allowances are still the same. */
  watch(): () => boolean {
    return this.state.watch();
  }

  /** Lets all of these versions in or none. @throws INVALID_ADDRESS, STORAGE */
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

  /** Takes all of these allowances back or none. @throws INVALID_ADDRESS, NOT_FOUND, STORAGE */
  async remove(patterns: readonly string[]): Promise<void> {
    const keys = patterns.map(keyOf);
    await this.state.update((all) => {
      const unknown = keys.find((key) => !all.some(({ pattern }) => keyOf(pattern) === key));
      if (unknown === undefined) return all.filter(({ pattern }) => !keys.includes(keyOf(pattern)));
      const hint = 'larder allow lists what was; cooldown.allow is changed in the configuration file';
      throw new LarderError('NOT_FOUND', `${unknown} was not let in`, { hint });
    });
  }

  /** Lists what a pattern names at each registry that it fits. @throws INVALID_ADDRESS */
  expand(text: string): { address: Provider | Module | Tool; version: Version }[] {
    const { path, version } = parseRelease(text);
    const pattern = new Pattern(text);
    const canHave = (host: string): boolean => {
      const published = this.clis.filter(({ hostname }) => hostname === host); // a publisher has nothing but its CLIs
      return published.length === 0 || published.some((cli) => cli.path === path.toLowerCase());
    };
    const hosts = this.registries.filter((host) => pattern.matchesHost(host) && canHave(host));
    const asTool = `${TOOL_HOST}/${path}`;
    const isTool = pattern.matchesHost(TOOL_HOST) && isToolAddress(asTool) && this.tools?.includes(asTool);
    const addresses = [
      ...hosts.map((host) => parseAddress(`${host}/${path}`)),
      ...(isTool ? [Tool.parse(asTool)] : []),
    ];
    return addresses.map((address) => ({ address, version }));
  }
}

/**
 * Reads a pattern for one version of one provider, module or tool. A wider one would end the cooldown of versions that nobody
 * has seen yet. The path keeps its case, because a module is stored as it is spelled.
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
