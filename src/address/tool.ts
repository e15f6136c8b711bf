import { LarderError } from '../common/errors.ts';
import { Pattern } from './pattern.ts';
import { canonicalVersion, isPossible, type Version } from './version.ts';

export const TOOL_HOST = 'github.com';

/** The tools that have a short name. Listing one also lists the repositories of its plugins. */
export const WELL_KNOWN_TOOLS: ReadonlyMap<string, { readonly path: string; readonly plugins?: string }> = new Map([
  ['terragrunt', { path: 'gruntwork-io/terragrunt' }],
  ['tflint', { path: 'terraform-linters/tflint', plugins: 'terraform-linters/tflint-ruleset-*' }],
  ['terraform-docs', { path: 'terraform-docs/terraform-docs' }],
  ['trivy', { path: 'aquasecurity/trivy' }],
]);

const PATH = /^(?:github\.com\/)?([a-z0-9][\w-]{0,38})\/(\w[\w.-]{0,99})$/i;
const HOW_TO_WRITE = `write OWNER/REPOSITORY, or one of ${[...WELL_KNOWN_TOOLS.keys()].join(', ')}`;
const CLIS_ARE_NO_TOOLS = "For tofu and HashiCorp's products, such as packer, use the setting clis and --cli";

/** A GitHub repository whose release files are mirrored: `github.com/OWNER/NAME`, in lower case. */
export class Tool {
  readonly hostname = TOOL_HOST;

  private constructor(
    readonly owner: string,
    readonly name: string,
  ) {}

  /** Reads a short name, `OWNER/NAME` or `github.com/OWNER/NAME`. @throws INVALID_ADDRESS */
  static parse(text: string): Tool {
    const [, owner, name] = PATH.exec(WELL_KNOWN_TOOLS.get(text.toLowerCase())?.path ?? text) ?? [];
    if (owner && name && !/\.git$/i.test(name)) return new Tool(owner.toLowerCase(), name.toLowerCase());
    throw noTool(text);
  }

  /** What GitHub calls it. */
  get path(): string {
    return `${this.owner}/${this.name}`;
  }

  /** Reads a tag such as `v1.2.3`, `1.2.3` or `NAME-1.2.3`; undefined for one that is no version, such as `nightly`. */
  versionOf(tag: string): Version | undefined {
    const hasName = tag.toLowerCase().startsWith(`${this.name}-`);
    return canonicalVersion(hasName ? tag.slice(this.name.length + 1) : tag);
  }

  toString(): string {
    return `${TOOL_HOST}/${this.path}`;
  }
}

/** Tells the address of a tool from that of a provider, which has three parts too. */
export function isToolAddress(text: string): boolean {
  return text.toLowerCase().startsWith(`${TOOL_HOST}/`) && text.split('/').length === 3;
}

/**
 * Reads an entry of the settings, such as `terragrunt >= 1.0` or `acme/tflint-ruleset-*`. Constraints after a short name
 * do not apply to its plugins, which have versions of their own.
 * @throws INVALID_ADDRESS
 */
export function parseToolPatterns(text: string): Pattern[] {
  const [, name = '', constraints = ''] = /^([^\s<>=!~]*)\s*(.*)$/s.exec(text.trim()) ?? [];
  const { path = name, plugins } = WELL_KNOWN_TOOLS.get(name.toLowerCase()) ?? {};
  if (!PATH.test(path.replace(/\*(?=[^/]*$)/g, 'x'))) throw noTool(name);
  const pattern = new Pattern(`${path} ${constraints}`, TOOL_HOST);
  if (!isPossible(constraints)) throw pattern.invalid('no version fits all of its constraints');
  return plugins ? [pattern, new Pattern(plugins, TOOL_HOST)] : [pattern];
}

/** What the files of a release have to be verified with. */
export interface ToolChecks {
  /** The file with the publisher's public key. */
  readonly key?: string | undefined;
  /** The name of the release's checksum file, in which `*` stands for any text. */
  readonly checksums?: string | undefined;
}

interface ToolSettings {
  readonly releases: readonly (ToolChecks & { readonly repository: string; readonly private: boolean })[];
  readonly exclude: readonly string[];
}

/** The tools that an operator has listed. No others are mirrored. */
export class ToolList {
  readonly patterns: readonly Pattern[];
  private readonly entries: readonly (ToolSettings['releases'][number] & { readonly pattern: Pattern })[];
  private readonly excluded: readonly Pattern[];

  /** @throws INVALID_ADDRESS */
  constructor({ releases, exclude }: ToolSettings) {
    this.entries = releases.flatMap((entry) =>
      parseToolPatterns(entry.repository).map((pattern) => ({ ...entry, pattern })),
    );
    this.patterns = this.entries.map(({ pattern }) => pattern);
    this.excluded = exclude.flatMap((text) => parseToolPatterns(text).slice(0, 1));
  }

  /** Returns whether a version is listed and not excluded; without a version, whether any may be. */
  includes(address: string, version?: Version): boolean {
    const fits = (pattern: Pattern): boolean =>
      version === undefined ? pattern.matches(address) : pattern.covers({ address, version });
    return this.patterns.some(fits) && !this.excluded.some((pattern) => pattern.covers({ address, version }));
  }

  isPrivate(address: string): boolean {
    return this.entries.some((entry) => entry.private && entry.pattern.matches(address));
  }

  /** Takes each check from the first entry that has it, so that a plain entry turns off no check of another one. */
  checksOf(address: string, version: Version): ToolChecks {
    const entries = this.entries.filter(({ pattern }) => pattern.covers({ address, version }));
    return {
      key: entries.find(({ key }) => key)?.key,
      checksums: entries.find(({ checksums }) => checksums)?.checksums,
    };
  }

  /** Lists the tools that are named without a wildcard. */
  listNamed(): Tool[] {
    const addresses = new Set(this.patterns.map(({ parts }) => parts.join('/')));
    return [...addresses].filter((address) => !address.includes('*') && this.includes(address)).map(Tool.parse);
  }
}

function noTool(text: string): LarderError {
  const hint = /^[\w-]+$/.test(text) ? `${HOW_TO_WRITE}. ${CLIS_ARE_NO_TOOLS}` : HOW_TO_WRITE;
  return new LarderError('INVALID_ADDRESS', `${JSON.stringify(text.slice(0, 100))} is no tool`, { hint });
}
