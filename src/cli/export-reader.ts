import { readFile } from 'node:fs/promises';
import { join, posix } from 'node:path';
import { type Archive, Module, Provider, parseArchiveName } from '../address/address.ts';
import { parseVersion, type Version } from '../address/version.ts';
import { LarderError } from '../errors.ts';
import { parseDisposable } from '../json.ts';
import { type ExportedVersion, exportedVersionSchema } from '../kinds/modules/mirrored-module.ts';
import { parseClaims } from '../kinds/providers/format-1.ts';
import { type Release, releaseSchema } from '../kinds/providers/registry.ts';
import {
  hashBytes,
  hashFile,
  listPaths,
  MANIFEST_FILE,
  type Manifest,
  parseManifest,
  readManifestFile,
} from '../transfer/manifest.ts';
import { readOldRelease, upgradeExportedPath, upgradeManifest, upgradeModuleRecord } from './export-format-1.ts';

const AGAIN = 'copy or export it again';

/** A directory to import. Compares each file with the manifest, if that lists it. */
export class ExportReader {
  private constructor(
    readonly root: string,
    readonly manifest: Manifest,
    /** What is there, and what should be. */
    readonly paths: ReadonlySet<string>,
    private readonly isStrict: boolean,
  ) {}

  /** @param sha256 of the manifest; with it, no other file is read than those that the manifest lists */
  static async open(root: string, sha256: string | undefined): Promise<ExportReader> {
    const [found, bytes] = [await listPaths(root), await readManifestFile(root)];
    if (sha256 !== undefined && (!bytes || hashBytes(bytes) !== sha256.toLowerCase()))
      throw new LarderError('INTEGRITY', `${root} has no ${MANIFEST_FILE} with the SHA-256 ${sha256}`);
    const manifest = (await upgradeManifest(root, bytes, found)) ?? parseManifest(root, bytes);
    const expected = bytes ? Object.keys(manifest.files) : await listPromised(root, found);
    return new ExportReader(root, manifest, new Set([...found, ...expected].sort()), sha256 !== undefined);
  }

  /** Returns what the manifest says about a file that is left out, because an earlier export has carried it. */
  findEarlier(path: string): NonNullable<Manifest['earlier']>[string] | undefined {
    return this.paths.has(path) ? undefined : this.manifest.earlier?.[path];
  }

  /** Returns the SHA-256 of a file. @throws NOT_FOUND, INTEGRITY */
  async verify(path: string): Promise<string> {
    const listed = this.manifest.files[path] ?? this.manifest.earlier?.[path]?.sha256;
    const actual = await hashFile(join(this.root, path));
    if (!actual) throw new LarderError('NOT_FOUND', `the export lists ${path} and lacks it`, { hint: AGAIN });
    if (listed === undefined && this.isStrict)
      throw new LarderError('INTEGRITY', `${MANIFEST_FILE} does not list ${path}`);
    if (listed !== undefined && listed !== actual)
      throw new LarderError('INTEGRITY', `${path} is not what ${MANIFEST_FILE} lists`, { hint: AGAIN });
    return actual;
  }

  /** Returns undefined when the directory has none, as after `providers mirror`. @throws NOT_FOUND, INTEGRITY */
  async findRelease(path: string, archive: Archive): Promise<Release | undefined> {
    const record = `${posix.dirname(path)}/${archive.version}.release.json`;
    const bytes = await this.read(record);
    if (!bytes) return readOldRelease((name) => this.read(name), path, archive, this.manifest.files[path]);
    return parseDisposable(releaseSchema, bytes.toString()) ?? refuseRecord(record);
  }

  /** Reads the record of a module, and finds the path of its package. @throws NOT_FOUND, INTEGRITY */
  async readVersion(path: string): Promise<{ record: ExportedVersion; packagePath: string }> {
    const { module, version } = moduleAt(path);
    const text = `${await this.read(path)}`;
    const record =
      parseDisposable(exportedVersionSchema, text) ?? upgradeModuleRecord(text, module, version) ?? refuseRecord(path);
    return { record, packagePath: `modules/${path.split('/')[1]}/${record.package}.tar.gz` };
  }

  private async read(path: string): Promise<Buffer | undefined> {
    if (!this.paths.has(path)) return undefined;
    await this.verify(path);
    return readFile(join(this.root, path));
  }
}

/** Returns undefined unless the path is that of an archive. @throws INVALID_ADDRESS */
export function archiveAt(path: string): Archive | undefined {
  const [hostname = '', namespace = '', type = '', name, ...rest] = upgradeExportedPath(path).split('/');
  return name && rest.length === 0 ? parseArchiveName(Provider.parse(hostname, namespace, type), name) : undefined;
}

/** Reads the path of a module's record or package. @throws INVALID_ADDRESS */
export function moduleAt(path: string): { module: Module; version: Version } {
  const [, hostname = '', namespace = '', name = '', system = '', file = ''] = path.split('/');
  const version = parseVersion(file.replace(/\.(?:json|tar\.gz)$/, ''));
  return { module: Module.parse(hostname, namespace, name, system), version };
}

/** Lists the archives that the `VERSION.json` of network mirrors name. They stand in for a manifest. */
async function listPromised(root: string, paths: readonly string[]): Promise<string[]> {
  const promised: string[] = [];
  for (const path of paths.filter((path) => /^(?!modules\/).*\/\d[^/]*(?<!\.release)\.json$/.test(path))) {
    for (const { url = '' } of parseClaims(await readFile(join(root, path), 'utf8')).values())
      if (/^[\w.+-]+$/.test(url)) promised.push(`${posix.dirname(path)}/${url}`);
  }
  return promised;
}

function refuseRecord(path: string): never {
  throw new LarderError('INTEGRITY', `${path} is damaged`, { hint: AGAIN });
}
