import semver from 'semver';
import { LarderError } from '../common/errors.ts';

/**
 * A version in canonical form: `MAJOR.MINOR.PATCH[-PRERELEASE][+BUILD]`, with the case of its letters kept. Clients put
 * this form into paths and lock files, however the registry spells the version. That of a module may have more numbers.
 */
export type Version = string;

const PUBLISHED =
  /^v?(\d+(?:\.\d+)*)(?:(?:-|(?=[a-z]))([0-9a-z-]+(?:\.[0-9a-z-]+)*))?(\+[0-9a-z-]+(?:\.[0-9a-z-]+)*)?$/i;
/** The CLIs keep each number in 64 bits. */
const LARGEST_NUMBER = 2n ** 63n - 1n;
const THREE_NUMBERS = /^v?\d+(?:\.\d+){0,2}(?:[-+]|$)/i;

/** Reads what registries publish for a provider, such as `v1.2`; undefined for what clients cannot read either. */
export function canonicalVersion(published: string): Version | undefined {
  return THREE_NUMBERS.test(published) ? canonicalModuleVersion(published) : undefined;
}

/** Does the same for a module, for which clients also read `1.2.3.4` and `1.2.3beta`. */
export function canonicalModuleVersion(published: string): Version | undefined {
  const [, written, prerelease, build = ''] = (published.length <= 128 && PUBLISHED.exec(published)) || [];
  const numbers = written?.split('.').map((digits) => (digits.length < 16 ? Number(digits) : BigInt(digits)));
  if (!numbers?.every((number) => number <= LARGEST_NUMBER)) return undefined;
  const [major, minor = 0, patch = 0, ...more] = numbers;
  return `${[major, minor, patch, ...more].join('.')}${prerelease ? `-${prerelease}` : ''}${build}`;
}

/** Orders versions, the oldest first. Build metadata decides only between otherwise equal ones. */
export function compareVersions(a: Version, b: Version): number {
  const [left, right] = [numbersOf(a), numbersOf(b)];
  for (let index = 0; index < Math.max(left.length, right.length); index += 1) {
    const difference = (left[index] ?? 0) - (right[index] ?? 0);
    if (difference !== 0) return difference;
  }
  return semver.compareBuild(a.replace(/^[\d.]+/, '0.0.0'), b.replace(/^[\d.]+/, '0.0.0'), true);
}

function numbersOf(version: string): number[] {
  return version
    .replace(/[^\d.].*/, '')
    .split('.')
    .map(Number);
}

/** Whether the text is in canonical form. */
export function isVersion(text: string): boolean {
  return canonicalModuleVersion(text) === text;
}

export function isPrerelease(version: Version): boolean {
  return /^[^+]*-/.test(version);
}

/** @throws INVALID_ADDRESS unless `text` is in canonical form */
export function parseVersion(text: string): Version {
  if (isVersion(text)) return text;
  throw new LarderError('INVALID_ADDRESS', `${JSON.stringify(text.slice(0, 100))} is not a version like 1.2.3`);
}

const CONSTRAINT = /^(=|!=|>=?|<=?|~>)? *(\d+(?:\.\d+)*(?:[-+][0-9a-z.+-]+)?)$/i;

/** One part of constraints: `=`, `!=`, `>`, `>=`, `<` or `<=` and a version. */
type Constraint = readonly [operator: string, version: Version];

/**
 * Reads constraints such as `>= 1.2, < 2.0, != 1.5.0` or `~> 5.0`; an empty text allows everything.
 * @throws INVALID_ADDRESS
 */
function parseConstraints(text: string): Constraint[] {
  if (text.trim() === '') return [];
  return text.split(',').flatMap((part): Constraint[] => {
    const [, operator = '=', written = ''] = CONSTRAINT.exec(part.trim()) ?? [];
    const version = canonicalModuleVersion(written);
    if (version === undefined) {
      const message = `${JSON.stringify(part.trim().slice(0, 100))} is not a version constraint`;
      throw new LarderError('INVALID_ADDRESS', message, { hint: 'write it like ~> 5.0 or >= 1.2, < 2.0' });
    }
    if (operator !== '~>') return [[operator, version]];
    // Only the last number that is written may grow, but that of `~> 1` is the second.
    const numbers = numbersOf(written);
    const fixed = numbers.slice(0, Math.max(1, numbers.length - 1));
    const end = fixed.map((number, index) => (index === fixed.length - 1 ? number + 1 : number));
    return [
      ['>=', version],
      ['<', end.join('.')],
    ];
  });
}

function meets(version: Version, [operator, boundary]: Constraint): boolean {
  // Build metadata counts only where a version is named exactly.
  if (operator === '=') return version === boundary;
  if (operator === '!=') return version !== boundary;
  const order = compareVersions(version.replace(/\+.*/, ''), boundary.replace(/\+.*/, ''));
  if (order === 0) return operator.endsWith('=');
  return operator.startsWith(order > 0 ? '>' : '<');
}

function meetsAll(version: Version, constraints: readonly Constraint[]): boolean {
  const isNamed = constraints.some(([operator, boundary]) => operator === '=' && boundary === version);
  return (isNamed || !isPrerelease(version)) && constraints.every((constraint) => meets(version, constraint));
}

/**
 * Returns whether a version satisfies constraints as the CLIs read them, which is not the grammar of npm. A prerelease
 * satisfies only constraints that name it exactly.
 * @throws INVALID_ADDRESS for constraints that cannot be read
 */
export function satisfies(version: Version, constraints: string): boolean {
  return meetsAll(version, parseConstraints(constraints));
}

/**
 * Returns a function that tells whether a version is in the range of the constraints. Unlike for `satisfies`, prereleases
 * are, and `2.1.0` also names `2.1.0+build`.
 * @throws INVALID_ADDRESS
 */
export function parseRange(text: string): (version: Version) => boolean {
  const constraints = parseConstraints(text);
  return (version) => {
    const withoutBuild = version.replace(/\+.*/, '');
    return constraints.every((constraint) => meets(constraint[1].includes('+') ? version : withoutBuild, constraint));
  };
}

/** Returns whether any version can be in the range of the constraints. @throws INVALID_ADDRESS */
export function isPossible(text: string): boolean {
  const boundaries = parseConstraints(text).map(([, boundary]) => boundary);
  const justAbove = boundaries.map((boundary) => boundary.replace(/\+.*/, '').concat('.0.1'));
  return ['0.0.0-0', ...boundaries, ...justAbove].some(parseRange(text));
}

/** Returns the newest version that satisfies all constraints together. @throws INVALID_ADDRESS */
export function newestOf(versions: Iterable<Version>, constraints: readonly string[]): Version | undefined {
  const all = constraints.flatMap(parseConstraints);
  const allowed = Array.from(versions).filter((version) => meetsAll(version, all));
  return allowed.reduce<Version | undefined>((a, b) => (a && compareVersions(a, b) > 0 ? a : b), undefined);
}

/** Returns the newest version that is no prerelease, or the newest prerelease if there are only prereleases. */
export function newestRelease(versions: Iterable<Version>): Version | undefined {
  const sorted = [...versions].sort(compareVersions);
  return sorted.findLast((version) => !isPrerelease(version)) ?? sorted.at(-1);
}
