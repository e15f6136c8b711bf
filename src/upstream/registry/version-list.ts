import { hash } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import type { Platform } from '../../address/address.ts';
import type { Version } from '../../address/version.ts';
import { hasCode } from '../../common/errors.ts';

/** The versions of a provider or a module, as its registry lists them. */
export interface VersionList {
  readonly versions: readonly ListedVersion[];
  /** The CLIs show these to users who install the provider. */
  readonly warnings: readonly string[];
  /** For a conditional request, if the registry has sent `ETag` or `Last-Modified`. */
  readonly validator?: Validator | undefined;
  /** When the mirror first had a list of this address, in milliseconds since the epoch. */
  readonly knownSince?: number | undefined;
  /** The versions that this first list did not have. */
  readonly added?: readonly Version[] | undefined;
  /** The versions that were noted as withdrawn when this list was fetched. */
  readonly withdrawn?: readonly Version[] | undefined;
  /** For an own module: when the fetch of its repository's tags began, in milliseconds since the epoch. */
  readonly asOf?: number | undefined;
  /** For an own module: the number of the last refresh request before that fetch. */
  readonly refresh?: number | undefined;
  /** Set when the registry is another Larder, at which this is a private own module. */
  readonly isPrivate?: boolean | undefined;
}

interface Validator {
  /** The hash of the URL, which changes with the settings and may hold a secret. */
  readonly source: string;
  readonly headers: Record<string, string>;
}

export interface ListedVersion {
  readonly version: Version;
  /** As the registry spells it, such as `v1.0`. */
  readonly published: string;
  /** Plugin protocols and platforms; a module has none. */
  readonly protocols: readonly string[];
  readonly platforms: readonly Platform[];
  /** Whether the origin marks it as a prerelease, as GitHub may although the version does not show that. */
  readonly isPrerelease?: boolean;
}

/** Returns the headers with which a later request checks whether a response has changed. */
export function validatorOf(url: URL, { etag, 'last-modified': modified }: IncomingHttpHeaders): Validator | undefined {
  const source = hash('sha256', url.href);
  if (typeof etag === 'string') return { source, headers: { 'if-none-match': etag } };
  return typeof modified === 'string' ? { source, headers: { 'if-modified-since': modified } } : undefined;
}

/** Returns the headers of a conditional request for a list, if the list came from the same URL. */
export function conditionsFor(url: URL, earlier: VersionList | undefined): Record<string, string> | undefined {
  return earlier?.validator?.source === hash('sha256', url.href) ? earlier.validator.headers : undefined;
}

/** Requests a version in canonical form, as the CLIs do. If that fails, tries the registry's own spelling. */
export async function inEitherSpelling<T>(
  { version, published }: Pick<ListedVersion, 'version' | 'published'>,
  ask: (spelling: string) => Promise<T>,
): Promise<T> {
  try {
    return await ask(version);
  } catch (error) {
    if (published === version || !hasCode(error, 'NOT_FOUND', 'UPSTREAM_REFUSED', 'UPSTREAM_INVALID')) throw error;
    return ask(published);
  }
}
