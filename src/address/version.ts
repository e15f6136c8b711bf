import semver from 'semver';
import { LarderError } from '../errors.ts';

/**
 * A version in canonical form: `MAJOR.MINOR.PATCH[-PRERELEASE][+BUILD]`, with the case of its letters kept. Clients put
 * this form into paths and lock files, however the registry spells the version.
 */
export type Version = string;

const PUBLISHED = /^v?(\d+)(?:\.(\d+))?(?:\.(\d+))?(-[0-9a-z.-]+)?(\+[0-9a-z.-]+)?$/i;

/** Reads what registries publish, such as `v1.2`; undefined for what is no version, which clients skip as well. */
export function canonicalVersion(published: string): Version | undefined {
  const [, major, minor = '0', patch = '0', prerelease = '', build = ''] = PUBLISHED.exec(published) ?? [];
  if (major === undefined || published.length > 128) return undefined;
  const version = `${[major, minor, patch].map((digits) => digits.replace(/^0+(?=\d)/, '')).join('.')}${prerelease}${build}`;
  return semver.valid(version, { loose: true }) === null ? undefined : version;
}

/** Whether the text is in canonical form. */
export function isVersion(text: string): boolean {
  return canonicalVersion(text) === text;
}

/** @throws INVALID_ADDRESS unless `text` is in canonical form */
export function parseVersion(text: string): Version {
  if (isVersion(text)) return text;
  throw new LarderError('INVALID_ADDRESS', `${JSON.stringify(text.slice(0, 100))} is not a version like 1.2.3`);
}

const CONSTRAINT = /^(=|!=|>=?|<=?|~>)? *(\d+(?:\.\d+){0,2}(?:[-+][0-9a-z.+-]+)?)$/i;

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
    const version = canonicalVersion(written);
    if (version === undefined) {
      const message = `${JSON.stringify(part.trim().slice(0, 100))} is not a version constraint`;
      throw new LarderError('INVALID_ADDRESS', message, { hint: 'write it like ~> 5.0 or >= 1.2, < 2.0' });
    }
    if (operator !== '~>') return [[operator, version]];
    // Only the last number that is written may grow, but that of `~> 1` is the second.
    const end = semver.inc(version.replace(/[-+].*/, ''), /^\d+\.\d+\.\d/.test(written) ? 'minor' : 'major');
    return [['>=', version], ...(end ? [['<', end] as const] : [])];
  });
}

function meets(version: Version, [operator, boundary]: Constraint): boolean {
  // Build metadata counts only where a version is named exactly.
  if (operator === '=') return version === boundary;
  if (operator === '!=') return version !== boundary;
  return semver.cmp(version, operator as semver.Operator, boundary, { loose: true });
}

function meetsAll(version: Version, constraints: readonly Constraint[]): boolean {
  const isNamed = constraints.some(([operator, boundary]) => operator === '=' && boundary === version);
  return (isNamed || !/^[^+]*-/.test(version)) && constraints.every((constraint) => meets(version, constraint));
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

/** Returns the newest version that satisfies all constraints together. @throws INVALID_ADDRESS */
export function newestOf(versions: Iterable<Version>, constraints: readonly string[]): Version | undefined {
  const all = constraints.flatMap(parseConstraints);
  const allowed = Array.from(versions).filter((version) => meetsAll(version, all));
  return allowed.sort((a, b) => semver.compareBuild(b, a, true))[0];
}
