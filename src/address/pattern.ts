import { LarderError } from '../common/errors.ts';
import { percentDecode } from '../common/text.ts';
import { parseHostname, withoutDefaultPort } from './address.ts';
import { parseRange, satisfies, type Version } from './version.ts';
import { wildcardSource } from './wildcards.ts';

/** What the mirror holds. Each has a folder in `kinds/`. */
export const KIND_NAMES = ['provider', 'module', 'repository', 'tool'] as const;
export type KindName = (typeof KIND_NAMES)[number];

/** What each kind is called in the plural. The API counts what is stored under these names. */
export const PLURALS = {
  provider: 'providers',
  module: 'modules',
  repository: 'repositories',
  tool: 'tools',
} as const satisfies Record<KindName, string>;

/** An address of any kind, or one version of it. */
export interface Subject {
  readonly kind: KindName;
  /** With the hostname. */
  readonly address: string;
  readonly version?: Version | undefined;
}

/**
 * An address with wildcards, and perhaps constraints: `registry.example.com/acme/aws-* >= 2.1, < 2.3`. A `*` stands for
 * any text within one part. The end of the address may be left out. The case of letters does not matter.
 */
export class Pattern {
  /** Empty for all versions. */
  readonly constraints: string;
  /** In lower case. The first is the hostname. */
  readonly parts: readonly string[];
  private readonly expression: RegExp;
  private readonly isInRange: (version: Version) => boolean;

  /**
   * @param host the hostname that the text may leave out
   * @throws INVALID_ADDRESS
   */
  constructor(
    readonly text: string,
    host?: string,
  ) {
    const [, address = '', constraints = ''] =
      /^(\S*?)(?:(?:\s+|@(?=[\d<>=~!])|(?=[<>=!]|~>))(.*))?$/s.exec(text.trim()) ?? [];
    const parts = withoutDefaultPort(address)
      .toLowerCase()
      .replace(/(?:\/\*\*|\.git)?\/?$/, '')
      .replace(/^\*\*$/, '*')
      .split('/');
    if (host !== undefined && (parts[0] !== withoutDefaultPort(host.toLowerCase()) || !isHostname(host)))
      parts.unshift(host.toLowerCase());
    const [hostname = '', ...path] = parts;
    if (address.includes('://')) throw this.invalid('leave out the scheme');
    if (parts.includes('')) throw this.invalid('one of its parts is empty');
    if (parts.some((part) => part.includes('**'))) throw this.invalid('** can only be its last part');
    if (path.some((part) => /[^\p{L}\p{N}_.:~+@%*-]/u.test(part)))
      throw this.invalid('its only wildcard is *; write other signs as in a URL, such as %28 for (');
    this.parts = [hostname.includes('*') ? hostname : parseHostname(hostname), ...path];
    this.expression = compile(this.parts);
    this.constraints = constraints;
    this.isInRange = parseRange(constraints);
  }

  /** Returns whether the address fits, whatever the constraints are. */
  matches(address: string): boolean {
    return this.expression.test(comparable(address));
  }

  /** Returns whether any address of the host can fit. */
  matchesHost(hostname: string): boolean {
    return compile(this.parts.slice(0, 1)).test(hostname);
  }

  /** Returns whether a rule with this pattern applies to the version, or to all versions if there is none. */
  covers({ address, version }: Omit<Subject, 'kind'>): boolean {
    return this.matches(address) && (this.constraints === '' || (version !== undefined && this.isInRange(version)));
  }

  /** Returns the same pattern with other first parts, such as another hostname. */
  movedTo(...first: string[]): Pattern {
    return new Pattern(`${[...first, ...this.parts.slice(first.length)].join('/')} ${this.constraints}`.trim());
  }

  /** Returns the error for a pattern that cannot be used. */
  invalid(hint: string): LarderError {
    return new LarderError('INVALID_ADDRESS', `${JSON.stringify(this.text.slice(0, 100))} is not a pattern`, { hint });
  }
}

/**
 * Reads patterns that select from the store, as for purge. They select less than they would cover as rules: three parts
 * select no module, four no provider, and a range no prerelease.
 * @throws INVALID_ADDRESS
 */
export function parsePatterns(texts: readonly string[]): (subject: Subject) => boolean {
  const patterns = texts.map((text) => new Pattern(text));
  for (const pattern of patterns) {
    if (!isHostname(pattern.parts[0] ?? '')) throw pattern.invalid(hostnameHint(pattern));
  }
  return (subject) => patterns.some((pattern) => selects(pattern, subject));
}

/** Says how to correct a pattern that begins with no registry, or with one that is not mirrored. */
export function hostnameHint({ parts, constraints }: Pattern): string {
  const path = (isHostname(parts[0] ?? '') ? parts.slice(1) : parts).join('/') || '*';
  // A version outside the quotes of its pattern looks like a hostname. The hint below would propose '*/*' for it.
  if (path === '*' && parts.length === 1)
    return "name a mirrored host; a version belongs inside the quotes of its pattern, as in '*/acme/widget 2.1.0'";
  const rest = `${path} ${constraints}`.trim().slice(0, 100);
  // After a hostname, a single name is read as a namespace: a block of '*/terragrunt 1.0.6' would not stop Terragrunt.
  if (parts.length === 1 && !isHostname(path))
    return `begin with the registry, as in '*/*/${rest}' for all providers, modules, CLIs and tools of this name, or '*/${rest}' for a namespace`;
  return `begin with the registry, as in '*/${rest}' for all registries, or 'registry.terraform.io/${rest}' for one`;
}

/** Tells a hostname from a namespace. */
export function isHostname(part: string): boolean {
  return part === '*' || /[.:]/.test(part);
}

function selects(pattern: Pattern, { kind, address, version }: Subject): boolean {
  const { parts, constraints } = pattern;
  if (!pattern.matches(address)) return false;
  if (kind === 'repository') return constraints === '';
  if (parts.length > 2 && parts.length !== address.split('/').length) return false;
  return constraints === '' || (!!version && satisfies(version, constraints));
}

/** Gives all spellings of a repository's address the same text: `Z%C3%BCrich`, and `Zürich` in both forms of Unicode. */
export function comparable(address: string): string {
  if (!/[%\P{ASCII}]/u.test(address)) return address;
  // An encoded slash or star stays, so that it becomes no separator or wildcard.
  return address
    .replace(/(?:%(?!2[af])[\da-f]{2})+/gi, percentDecode)
    .normalize()
    .toLowerCase();
}

function compile(parts: readonly string[]): RegExp {
  // Stars at the end also stand for parts that are not there.
  const lastNamed = parts.findLastIndex((part) => part !== '*');
  const address = parts.slice(0, Math.max(0, lastNamed) + 1).join('/');
  return new RegExp(`^${wildcardSource(comparable(address), '[^/]')}(?:/|$)`, 'iu');
}
