/** Reads what 0.1 wrote beside archives. Its stores and its exports have the same records. */

import { posix } from 'node:path';
import * as z from 'zod';
import type { Platform } from '../../address/address.ts';
import { type Archive, archiveName, type Program } from '../../address/archive.ts';
import type { Version } from '../../address/version.ts';
import { parseDisposable } from '../../common/json.ts';
import { type Claim, claimSchema } from '../../transfer/format-1.ts';
import { digestsIn } from './registry-client.ts';
import { type Release, releaseSchema } from './release.ts';

/** `VERSION.json` of a provider. */
const archivesSchema = z.object({
  archives: z.record(z.string(), claimSchema.extend({ hashes: z.array(z.string()).default([]) })),
});

const statementSchema = z.object({
  signing_keys: releaseSchema.shape.signingKeys,
  protocols: z.array(z.string()),
  packages: z
    .record(z.string(), z.looseObject({ hashes: z.array(z.string()).catch([]) }))
    .optional()
    .catch(undefined),
});

/** SHA256SUMS, its signature, and the JSON file with the keys. */
type ReleaseFiles = { readonly [Name in 'shasums' | 'signature' | 'statement']?: Buffer | undefined };

/** Reads what `VERSION.json` says about the archives of a version. */
export function parseClaims(text: string | undefined): Map<Platform, Claim> {
  const { archives = {} } = parseDisposable(archivesSchema, text) ?? {};
  const claims = new Map<Platform, Claim>();
  for (const [platform, { hashes, ...rest }] of Object.entries(archives)) {
    const find = (scheme: string): string | undefined => hashes.find((hash) => hash.startsWith(scheme));
    claims.set(platform, { ...rest, sha256: find('zh:')?.slice('zh:'.length), h1: find('h1:') });
  }
  return claims;
}

/** Returns the paths of SHA256SUMS, its signature, and the file with the keys. */
export function releasePaths(directory: string, program: Program, version: Version): string[] {
  return ['SHA256SUMS', 'SHA256SUMS.sig', 'release.json'].map(
    (name) => `${directory}/${program.archivePrefix}${version}_${name}`,
  );
}

/** Reads the release of a version. @param read resolves to undefined for a file that is missing */
export async function readRelease(
  read: (path: string) => Promise<Buffer | undefined>,
  directory: string,
  program: Program,
  version: Version,
): Promise<Release> {
  const [shasums, signature, statement] = await Promise.all(
    releasePaths(directory, program, version).map((path) => read(path)),
  );
  return toRelease(program, version, { shasums, signature, statement });
}

/** Translates the files of a version. Without SHA256SUMS, the release has no packages. */
export function toRelease(program: Program, version: Version, files: ReleaseFiles): Release {
  const shasums = files.shasums?.toString() ?? '';
  const statement = parseDisposable(statementSchema, files.statement?.toString());
  const digests = [...digestsIn(shasums)];
  const usual = digests.filter(
    ([name]) => name.startsWith(`${program.archivePrefix}${version}_`) && name.endsWith('.zip'),
  );
  const packages: Release['packages'] = {};
  for (const [filename, sha256] of usual.length > 0 ? usual : digests) {
    const [, platform] = /_([a-z0-9]+_[a-z0-9]+)\.zip$/.exec(filename) ?? [];
    if (platform === undefined) continue;
    const hashes = statement?.packages?.[platform]?.hashes ?? [];
    const h1 = hashes.includes(`zh:${sha256}`) ? hashes.find((hash) => hash.startsWith('h1:')) : undefined;
    packages[platform] ??= { filename, sha256, h1 };
  }
  return {
    packages,
    shasums,
    signature: files.signature?.toString('base64'),
    protocols: statement?.protocols ?? [],
    signingKeys: statement?.signing_keys ?? { gpg_public_keys: [] },
    registryHashes: statement?.packages,
  };
}

/** Adds an archive to a release that lacks its platform. SHA256SUMS may list the archive under any name. */
export function addPackage(release: Release, archive: Archive, sha256: string): void {
  if (release.packages[archive.build]) return;
  const [filename = archiveName(archive)] =
    [...digestsIn(release.shasums)].find(([, listed]) => listed === sha256) ?? [];
  release.packages[archive.build] = { filename, sha256 };
}

/**
 * Reads the release of an archive. Returns undefined when nothing says what the archive should be.
 * @param read resolves to undefined for a file that is missing
 * @param sha256 what the manifest says, for an archive without SHA256SUMS
 */
export async function readOldRelease(
  read: (path: string) => Promise<Buffer | undefined>,
  path: string,
  archive: Archive,
  sha256: string | undefined,
): Promise<Release | undefined> {
  if (!path.startsWith('providers/')) return undefined;
  const release = await readRelease(read, posix.dirname(path), archive.program, archive.version);
  if (sha256) addPackage(release, archive, sha256);
  return release.packages[archive.build] && release;
}
