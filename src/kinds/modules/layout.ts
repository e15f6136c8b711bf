import { Module } from '../../address/address.ts';
import { isVersion, type Version } from '../../address/version.ts';
import type { Layout, ParsedPath } from '../../storage/layout.ts';
import { splitPath } from '../../storage/listing.ts';

const ROOT = 'modules';
const RECORD = '.json';
const PACKAGE = '.tar.gz';

/**
 * `modules/HOST/NAMESPACE/NAME/SYSTEM/` has `VERSION.json`, packages, and a `.sha256` file beside each package. A record
 * names its package as `NAMESPACE/NAME/SYSTEM/LAST`, which may be in the directory of another module of the registry.
 * `LAST` is a version, or the ID of a git revision that several modules share. Exports have the same paths.
 */
export const moduleLayout: Layout = {
  kind: 'module',
  root: ROOT,
  directoryOf: (address) => `${ROOT}/${address}`,
  isArtifact: (name) => name.endsWith(PACKAGE),
  hashPathOf: (artifact) => `${artifact}.sha256`,
  parse(path): ParsedPath | undefined {
    const [directory, name] = splitPath(path);
    const address = directory.slice(ROOT.length + 1);
    if (name.endsWith(PACKAGE))
      return { role: 'artifact', kind: 'module', address, version: name.slice(0, -PACKAGE.length) };
    const version = parseRecordName(name);
    return version === undefined ? undefined : { role: 'record', kind: 'module', address, version };
  },
};

export function recordName(version: Version): string {
  return version + RECORD;
}

export function recordPath(address: string, version: Version): string {
  return `${ROOT}/${address}/${recordName(version)}`;
}

export function parseRecordName(name: string): Version | undefined {
  const version = name.slice(0, -RECORD.length);
  return name.endsWith(RECORD) && isVersion(version) ? version : undefined;
}

/** @param name the package's name, as it appears in a record */
export function packagePath(hostname: string, name: string): string {
  return `${ROOT}/${hostname}/${name}${PACKAGE}`;
}

/** Returns the path of the record beside a package: that of its version, or the location of a shared package. */
export function recordBeside(packagePath: string): string {
  return packagePath.slice(0, -PACKAGE.length) + RECORD;
}

/** The inverse of `recordBeside`. */
export function packageBeside(record: string): string {
  return record.slice(0, -RECORD.length) + PACKAGE;
}

/** Returns the hostname of the registry in any path below the root. */
export function hostnameIn(path: string): string {
  return path.split('/')[1] ?? '';
}

/** Reads the path of a record or a package. `last` is its name without the suffix. @throws INVALID_ADDRESS */
export function parseModulePath(path: string): { module: Module; last: string } {
  const [, hostname = '', namespace = '', name = '', system = '', file = ''] = path.split('/');
  const suffix = [PACKAGE, RECORD].find((each) => file.endsWith(each)) ?? '';
  return { module: Module.parse(hostname, namespace, name, system), last: file.slice(0, file.length - suffix.length) };
}
