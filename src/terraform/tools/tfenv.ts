/** The grammar of `.terraform-version` and its kin, as tfenv, tofuenv, tgenv and tenv read it. */
import { setFlagsFromString } from 'node:v8';
import { editionOf } from '../../address/cli.ts';
import { canonicalVersion, compareVersions, satisfies, type Version } from '../../address/version.ts';
import type { ConfigFile } from '../input.ts';
import type { Selection, ToolEntry, ToolFile } from './entries.ts';
import { parseConstraints, parsePrefix } from './version-files.ts';

/** The flag with which V8 matches in linear time, so that no expression of a client can stall the server. */
const LINEAR = 'l';
setFlagsFromString('--enable-experimental-regexp-engine');

/** The set-up scripts look for the same lines. tfenv reads them without a parser, too. */
const REQUIRED_VERSION = /^(?:[^#/\n]{0,200}[^\w#/\n])?required_version"?[ \t]*[=:][ \t]*"([^"\n]*)"/gm;

/**
 * Reads a file such as `.terraform-version`. After `latest-allowed` or `min-required`, the set-up scripts append the lines
 * of the configuration that have `required_version`.
 */
export function readVersionFile({ path, text }: ConfigFile): ToolFile {
  const name = /\.([a-z]+)-version$/.exec(path)?.[1] ?? (path.endsWith('.tfswitchrc') ? 'terraform' : 'terragrunt');
  const version = text.replace(REQUIRED_VERSION, '').trim();
  const followsModule = /^(?:terraform|opentofu)$/.test(name) && /^(?:latest-allowed|min-required)$/.test(version);
  const entry = followsModule
    ? withRequiredVersions({ name, version, constraints: '', followsModule }, findRequiredVersions(text))
    : { name, version, ...parseRequest(version) };
  return { entries: [entry], problems: [], notes: [] };
}

/** Returns the value of each `required_version` in a file of a module. */
export function findRequiredVersions(text: string): string[] {
  return Array.from(text.matchAll(REQUIRED_VERSION), ([, constraints = '']) => constraints);
}

/** Returns what `latest-allowed` or `min-required` means in a module. Without `required_version`, both mean `latest`. */
export function withRequiredVersions(entry: ToolEntry, required: readonly string[]): ToolEntry {
  if (required.length === 0) return entry;
  const written = [...new Set(required)].join(', ');
  const constraints = parseConstraints(written);
  if (constraints === undefined) return { ...entry, version: written, constraints };
  if (entry.version === 'latest-allowed') return { ...entry, constraints };
  // tfenv installs the version that is written, without a list. So a newer one that is stored is not enough.
  const bounds = constraints.split(',').filter((part) => !/^\s*(?:<|!=)/.test(part));
  const named = bounds.flatMap((part) => canonicalVersion(part.replace(/^[\s>=~]+/, '').trim()) ?? []);
  const lowest = named.find((version) => satisfies(version, constraints));
  return lowest ? { ...entry, constraints: lowest } : { ...entry, constraints, selection: { isOldest: true } };
}

/** Returns the version that a selection takes from a list. A pattern also takes prereleases, but no paid edition. */
export function select(
  versions: readonly Version[],
  constraints: string,
  { pattern, isOldest }: Selection,
): Version | undefined {
  const expression = pattern === undefined ? undefined : compile(pattern);
  const fits = (version: Version): boolean => (expression ? expression.test(version) : satisfies(version, constraints));
  const sorted = versions.filter((version) => editionOf(version) === '').sort(compareVersions);
  return (isOldest ? sorted : sorted.reverse()).find(fits);
}

/** Returns a selection as a version file has it, for messages. */
export function describeSelection(constraints: string, { pattern, isOldest }: Selection): string {
  return `${isOldest ? 'min' : 'latest'}:${pattern ?? constraints}`;
}

function parseRequest(text: string): Pick<ToolEntry, 'constraints' | 'selection'> {
  if (text === 'latest' || text === 'latest-stable') return { constraints: '' };
  if (text === 'latest-pre') return { constraints: '', selection: { pattern: '' } };
  const [, end, pattern] = /^(latest|min):(\S{0,100})$/.exec(text) ?? [];
  if (pattern === undefined) return { constraints: parsePrefix(text) ?? parseConstraints(text) };
  try {
    compile(pattern);
    return { constraints: '', selection: { pattern, isOldest: end === 'min' } };
  } catch {
    return { constraints: undefined };
  }
}

/**
 * Reads both the syntax of grep, which tfenv uses, and that of Go. No version has the characters whose meaning differs.
 * @throws SyntaxError, also for what cannot be matched in linear time, such as a back reference
 */
function compile(pattern: string): RegExp {
  const source = pattern.replace(/\\([+?|(){}])/g, '$1').replaceAll('[:digit:]', '0-9');
  return new RegExp(source.replaceAll('[:alpha:]', 'a-zA-Z').replaceAll('[:alnum:]', '0-9a-zA-Z'), LINEAR);
}
