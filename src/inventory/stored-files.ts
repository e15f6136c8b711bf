import { type Archive, Provider, parseArchiveName } from '../address/address.ts';
import type { Subject } from '../address/pattern.ts';
import type { Version } from '../address/version.ts';
import type { Catalog } from '../storage/catalog.ts';
import { isArtifact, type Listing, splitPath } from '../storage/listing.ts';

/** A version of a provider or a module, or a git repository. */
export interface Content extends Subject {
  /** Empty for a repository. */
  readonly version: Version;
}

/** An archive, a package or a bundle in the store. */
export interface StoredFile {
  readonly path: string;
  readonly hashPath: string;
  /** In bytes. */
  readonly size: number;
  /** When a client last had it, or else when it was stored, in milliseconds since the epoch. */
  readonly usedAt: number;
  /** Of a provider. */
  readonly archive?: Archive | undefined;
  /** What it belongs to. Modules may share a package. */
  readonly contents: readonly Content[];
}

/** Lists all archives, packages and bundles. @throws STORAGE */
export async function listStoredFiles(catalog: Catalog): Promise<StoredFile[]> {
  const directories = [...(await catalog.survey()).directories.keys()];
  const modules = new Map<string, Content[]>();
  const readRecords = async (directory: string): Promise<void> => {
    for (const { version, path = '' } of await catalog.readModule(directory, await catalog.recall(directory))) {
      const contents = modules.get(path) ?? [];
      contents.push({ kind: 'module', address: addressOf(directory), version });
      modules.set(path, contents);
    }
  };
  await Promise.all(directories.filter((directory) => directory.startsWith('modules/')).map(readRecords));
  const files: StoredFile[] = [];
  for (const directory of directories) {
    for (const file of filesIn(catalog, directory, await catalog.recall(directory))) {
      files.push(directory.startsWith('modules/') ? { ...file, contents: modules.get(file.path) ?? [] } : file);
    }
  }
  return files;
}

/** Describes the files of one directory. Packages have no contents here, because their records may be anywhere. */
export function filesIn(catalog: Catalog, directory: string, listing: Listing): StoredFile[] {
  const provider = providerAt(directory);
  const address = addressOf(directory);
  return [...listing.keys()].filter(isArtifact).flatMap((name): StoredFile[] => {
    const file = describeFile(catalog, directory, name, listing);
    const archive = provider && parseArchiveName(provider, name);
    if (!file) return [];
    if (archive) return [{ ...file, archive, contents: [{ kind: 'provider', address, version: archive.version }] }];
    if (directory.startsWith('modules/') && name.endsWith('.tar.gz')) return [file];
    if (!directory.startsWith('repositories/') || !name.endsWith('.bundle')) return []; // somebody has put it there
    const repository = `${address}/${name.slice(0, -'.bundle'.length)}`;
    return [{ ...file, contents: [{ kind: 'repository', address: repository, version: '' }] }];
  });
}

/** Describes the stored package of each version of a module. @throws STORAGE */
export async function packagesOf(catalog: Catalog, directory: string, listing: Listing): Promise<StoredFile[]> {
  const files: StoredFile[] = [];
  for (const { version, path } of await catalog.readModule(directory, listing)) {
    if (path === undefined) continue;
    const [owner, name] = splitPath(path);
    const file = describeFile(catalog, owner, name, owner === directory ? listing : await catalog.recall(owner));
    if (file?.size) files.push({ ...file, contents: [{ kind: 'module', address: addressOf(directory), version }] });
  }
  return files;
}

/** Removes files, each after the hash that vouches for it. Downloads under way can finish. @throws STORAGE */
export function removeStored(catalog: Catalog, files: readonly StoredFile[]): Promise<void> {
  return catalog.removeAll(files.flatMap(({ hashPath, path }) => [hashPath, path]));
}

export function addressOf(directory: string): string {
  return directory.slice(directory.indexOf('/') + 1);
}

function describeFile(catalog: Catalog, directory: string, name: string, listing: Listing): StoredFile | undefined {
  const entry = listing.get(name);
  if (!entry) return undefined;
  const path = `${directory}/${name}`;
  const suffix = directory.startsWith('providers/') ? '.h1' : '.sha256';
  const usedAt = catalog.lastUse(path, (listing.get(name + suffix) ?? entry).modifiedAt);
  return { path, hashPath: path + suffix, size: entry.size, usedAt, archive: undefined, contents: [] };
}

function providerAt(directory: string): Provider | undefined {
  const [root, hostname = '', namespace = '', type = '', ...rest] = directory.split('/');
  try {
    return root === 'providers' && rest.length === 0 ? Provider.parse(hostname, namespace, type) : undefined;
  } catch {
    return undefined;
  }
}
