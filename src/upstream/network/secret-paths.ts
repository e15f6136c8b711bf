/**
 * The path of a configured URL may hold a login: Nexus has the Base64 of user and password there. Which part it is cannot
 * be known, so all parts but a few usual words are hidden, also where a host repeats them in links and errors.
 */
import { unescape as percentDecode } from 'node:querystring';
import type { Config } from '../../settings/schema.ts';

const HIDDEN = '...';
const USUAL_WORDS = new Set([
  ...['api', 'artifactory', 'git', 'packages', 'registry', 'repository', 'providers', 'modules', 'releases'],
  ...['hashicorp', 'opentofu', 'terraform', 'tofu'],
  ...['.well-known', 'certs', 'discovery', 'jwks', 'jwks.json', 'keys', 'oauth', 'openid'],
]);

interface Rule {
  /** The host that the rule applies to; undefined if it applies to all hosts. */
  readonly host: string | undefined;
  readonly pattern: RegExp;
  readonly replacement: string;
}

/** Hides the secrets of the configured URLs in texts. */
export class SecretPaths {
  constructor(private readonly rules: readonly Rule[] = []) {}

  /**
   * Replaces what may be secret in the configured URLs.
   * @param host the host whose path or response the text is; undefined if it may be any host
   */
  hide(text: string, host?: string): string {
    return this.rules
      .filter((rule) => !rule.host || !host || rule.host === host)
      .reduce((rest, { pattern, replacement }) => rest.replace(pattern, () => replacement), text);
  }

  /** Returns the path of a URL for messages. Leaves out configured secrets, and long parts such as tickets of links. */
  safePath({ host, pathname }: URL): string {
    return this.hide(pathname, host).replace(/[^/]{100,}/g, HIDDEN);
  }

  /** Whether a configured URL at this host may have a secret in its path. */
  existAt(host: string): boolean {
    return this.rules.some((rule) => rule.host === host);
  }
}

/**
 * Finds what may be secret in the URLs of the configuration.
 * @param replacementUrls the URLs that are configured to replace the hosts of a kind, such as GitHub
 */
export function findSecretPaths(
  { upstreams, clis, git, access }: Config,
  replacementUrls: readonly { readonly hostname: string; readonly url: string }[],
): SecretPaths {
  const registries = { ...upstreams.hosts, ...clis };
  const urls = [
    ...[...Object.values(registries), ...replacementUrls].map((host) => host?.url),
    ...Object.values(upstreams.hosts).flatMap(({ services = {} }) => Object.values(services)),
    ...access.issuers.map(({ keysUrl }) => keysUrl),
  ].flatMap((text) => (text ? [new URL(text)] : []));
  // Another Larder has these hostnames in its paths.
  const names = new Set([
    ...Object.keys({ ...registries, ...git }),
    ...replacementUrls.map(({ hostname }) => hostname),
  ]);
  const isUsual = (part: string): boolean => /^(?:v\d+)?$/.test(part) || USUAL_WORDS.has(part) || names.has(part);
  const paths = urls.flatMap((url) => ruleForPath(url, isUsual));
  const tokens = urls.flatMap((url) => listTokens(partsOf(url).filter((part) => !isUsual(part))));
  const forTokens = tokens.map((token) => ({ host: undefined, pattern: patternOf(token), replacement: HIDDEN }));
  const longestFirst = (one: Rule, other: Rule): number => other.pattern.source.length - one.pattern.source.length;
  return new SecretPaths([...paths.sort(longestFirst), ...forTokens.sort(longestFirst)]);
}

function partsOf({ pathname }: URL): string[] {
  return pathname.split('/').map((part) => percentDecode(part));
}

/** Covers the path up to its last unusual part, so that a short secret is found, and one with a slash in it. */
function ruleForPath(url: URL, isUsual: (part: string) => boolean): Rule[] {
  const all = partsOf(url);
  const parts = all.slice(0, all.findLastIndex((part) => !isUsual(part)) + 1);
  if (parts.length === 0) return [];
  const replacement = parts.map((part) => (isUsual(part) ? part : HIDDEN)).join('/');
  return [{ host: url.host, pattern: patternOf(parts.join('/'), '(?![\\w.-])'), replacement }];
}

/** Lists the strings to hide in any text: path parts that are not plain words, and passwords in Base64 parts. */
function listTokens(parts: readonly string[]): string[] {
  const passwords = parts.flatMap(
    (part) => /^[ -9;-~]+:([ -~]{6,})$/.exec(`${Buffer.from(part, 'base64')}`)?.[1] ?? [],
  );
  const tokens = parts.filter((part) => part.length >= (/^[a-z-]*$/.test(part) ? 16 : 8));
  return [...tokens, ...passwords];
}

/** Matches a text also when it is percent-encoded or in JSON, and without the padding of Base64. */
function patternOf(text: string, end = ''): RegExp {
  const spell = (character: string): string => {
    if (/[a-z0-9]/i.test(character)) return character;
    const hex = Array.from(Buffer.from(character), (byte) => byte.toString(16).padStart(2, '0'));
    const anyCase = hex.map((digits) => digits.replace(/[a-f]/g, (digit) => `[${digit}${digit.toUpperCase()}]`));
    const literal = character.replace(/[$()*+.?[\\\]^{|}]/, '\\$&');
    return `(?:\\\\?${literal}|%${anyCase.join('%')}|\\\\u00${anyCase[0]})`;
  };
  const unpadded = text.replace(/=+$/, '');
  const padding = unpadded === text ? '' : `${spell('=')}*`;
  return new RegExp(Array.from(unpadded, spell).join('') + padding + end, 'g');
}
