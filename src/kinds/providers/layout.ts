import { ifValid } from '../../address/address.ts';
import { type Archive, archiveName, type Program, parseArchiveName, parseProgram } from '../../address/archive.ts';
import { findFormat } from '../../address/format.ts';
import { isVersion, type Version } from '../../address/version.ts';
import type { Layout, ParsedPath } from '../../storage/layout.ts';
import { splitPath } from '../../storage/listing.ts';

const ROOT = 'providers';
const OWN_ROOT = 'own-providers';
const OCI_ROOT = 'oci';
const RECORD = '.release.json';

/**
 * `providers/HOST/NAMESPACE/TYPE/` has `VERSION.release.json`, the archives, and an `.h1` file beside each archive. CLIs
 * are stored in the same way. An export has the same paths without `providers/`.
 */
export const providerLayout: Layout = {
  kind: 'provider',
  root: ROOT,
  directoryOf: (address) => `${ROOT}/${address}`,
  isArtifact: (name) => findFormat(name) !== undefined,
  hashPathOf: (artifact) => `${artifact}.h1`,
  parse(path): ParsedPath | undefined {
    const [directory, name] = splitPath(path);
    const address = directory.slice(directory.indexOf('/') + 1);
    const recorded = parseRecordName(name);
    if (recorded) return { role: 'record', kind: 'provider', address, version: recorded };
    const archive = providerLayout.isArtifact(name) ? parseArchivePath(path) : undefined;
    return (
      archive && { role: 'artifact', kind: 'provider', address, version: archive.version, platform: archive.build }
    );
  },
};

/**
 * The same for own providers. Releases before 0.6 would serve them to anonymous clients and evict them, so they have a
 * directory that those releases do not read.
 */
export const ownProviderLayout: Layout = {
  ...providerLayout,
  root: OWN_ROOT,
  isOnlyCopy: true,
  directoryOf: (address) => `${OWN_ROOT}/${address}`,
};

/** Returns the name of a version's record, which is the same in the store, in an export and in the admin API. */
export function recordName(version: Version): string {
  return version + RECORD;
}

export function parseRecordName(name: string): Version | undefined {
  const version = name.slice(0, -RECORD.length);
  return name.endsWith(RECORD) && isVersion(version) ? version : undefined;
}

export function recordPath(program: Program, version: Version, layout: Layout = providerLayout): string {
  return `${layout.directoryOf(`${program}`)}/${recordName(version)}`;
}

export function archivePath(archive: Archive, layout: Layout = providerLayout): string {
  return `${layout.directoryOf(`${archive.program}`)}/${archiveName(archive)}`;
}

/** Returns the path that a stored file has in an export. */
export function exportedPath(path: string): string {
  return path.slice(ROOT.length + 1);
}

/** The inverse of `archivePath`; undefined for any other path. */
export function parseArchivePath(path: string): Archive | undefined {
  const [root, hostname = '', namespace = '', type = '', name, ...rest] = path.split('/');
  if ((root !== ROOT && root !== OWN_ROOT) || name === undefined || rest.length > 0) return undefined;
  return ifValid(() => parseArchiveName(parseProgram(`${hostname}/${namespace}/${type}`), name));
}

/** Returns the directory with the OCI manifests of a provider. They are made from its releases, and may be removed. */
export function ociDirectory(program: Program): string {
  return `${OCI_ROOT}/${program}`;
}

/** @param reference the end of a URL, such as `manifests/sha256:…` */
export function ociPath(program: Program, reference: string): string {
  return `${ociDirectory(program)}/${reference.replace(':', '-')}`;
}
