import { bulkhead } from 'cockatiel';
import { type Archive, type Platform, Provider, parseArchiveName } from '../address/address.ts';
import { parsePatterns } from '../address/pattern.ts';
import { isVersion, type Version } from '../address/version.ts';
import { storedBytes } from '../metrics.ts';
import type { FileInfo, Files } from '../storage/files.ts';

/** A version of a provider or a module. */
export interface Content {
  readonly kind: 'provider' | 'module';
  /** With the hostname. */
  readonly address: string;
  readonly version: Version;
}

/** A stored archive or package. */
export interface StoredFile {
  readonly path: string;
  readonly hashPath: string;
  /** In bytes. */
  readonly size: number;
  /** When a client last had it, or else when it was stored, in milliseconds since the epoch. */
  readonly usedAt: number;
  /** What it belongs to. Modules may share a package. */
  readonly contents: readonly StoredContent[];
}

interface StoredContent extends Content {
  /** Of a provider. */
  readonly archive?: Archive;
  /** The file that says what its registry said about the version. */
  readonly record: string;
}

/** What operators see of a version that is stored. */
export interface InventoryEntry extends Content {
  /** Of a provider. */
  readonly platforms: readonly Platform[];
  readonly bytes: number;
  /** In ISO 8601. */
  readonly usedAt: string;
  readonly pinned: boolean;
}

/** Returns the size of everything below `providers` and `modules` in bytes, and updates its metric. */
export async function measureStore(files: Files, visit?: (file: FileInfo) => void): Promise<number> {
  let bytes = 0;
  for (const directory of ['providers', 'modules']) {
    for await (const file of files.walk(directory)) {
      visit?.(file);
      bytes += file.size;
    }
  }
  storedBytes.set(bytes);
  return bytes;
}

/** Lists all archives and packages, the versions that have a record, and the size of the store in bytes. */
export async function listStored(files: Files) {
  const found = new Map<string, FileInfo>();
  const totalBytes = await measureStore(files, (file) => found.set(file.path, file));
  const modules = await readModules(files, found.keys());
  const stored: StoredFile[] = [];
  const recorded: StoredContent[] = [...modules.values()].flat();
  for (const [path, { size, modifiedAt }] of found) {
    const [, address, version = ''] = /^providers\/(.+)\/([^/]+)\.release\.json$/.exec(path) ?? [];
    if (address && isVersion(version)) recorded.push({ kind: 'provider', address, version, record: path });
    const provider = readArchivePath(path);
    if (!provider && !path.endsWith('.tar.gz')) continue;
    const hashPath = `${path}.${provider ? 'h1' : 'sha256'}`;
    const contents = provider ? [provider] : (modules.get(path) ?? []);
    stored.push({ path, hashPath, size, usedAt: found.get(hashPath)?.modifiedAt ?? modifiedAt, contents });
  }
  return { stored, recorded, totalBytes };
}

/** Lists the versions that are stored. */
export async function listInventory(files: Files, pins: readonly string[]): Promise<InventoryEntry[]> {
  const isPinned = parsePatterns(pins);
  const entries = new Map<string, InventoryEntry>();
  for (const { contents, size, usedAt } of (await listStored(files)).stored) {
    const used = new Date(usedAt).toISOString();
    for (const content of contents) {
      const { kind, address, version, archive } = content;
      const key = `${kind} ${address} ${version}`;
      const known = entries.get(key);
      entries.set(key, {
        kind,
        address,
        version,
        platforms: [...(known?.platforms ?? []), ...(archive ? [archive.platform] : [])].sort(),
        bytes: (known?.bytes ?? 0) + size,
        usedAt: known && known.usedAt > used ? known.usedAt : used,
        pinned: isPinned(content),
      });
    }
  }
  return [...entries.values()];
}

/** Returns the versions of modules by the path of their package. */
async function readModules(files: Files, paths: Iterable<string>): Promise<Map<string, StoredContent[]>> {
  const modules = new Map<string, StoredContent[]>();
  const read = async (record: string) => {
    const [, hostname, path, version = ''] = /^modules\/([^/]+)\/(.+)\/([^/]+)\.json$/.exec(record) ?? [];
    if (!isVersion(version)) return;
    // A damaged record belongs to no package.
    const [, name] = /"package":"([^"]+)"/.exec((await files.readText(record)) ?? '') ?? [];
    const file = `modules/${hostname}/${name}.tar.gz`;
    const content = { kind: 'module', address: `${hostname}/${path}`, version, record } as const;
    modules.set(file, [...(modules.get(file) ?? []), content]);
  };
  const some = bulkhead(32, Number.POSITIVE_INFINITY); // at the same time, because a bucket is far away
  await Promise.all(Array.from(paths, (path) => some.execute(() => read(path))));
  return modules;
}

/** Returns undefined unless the path is one of a provider's archive. */
function readArchivePath(path: string): StoredContent | undefined {
  const [kind, hostname = '', namespace = '', type = '', name = ''] = path.split('/');
  if (kind !== 'providers' || !/\.(?:zip|gz)$/.test(name)) return undefined;
  try {
    const provider = Provider.parse(hostname, namespace, type);
    const archive = parseArchiveName(provider, name);
    if (!archive) return undefined;
    const { version } = archive;
    const record = `providers/${provider}/${version}.release.json`;
    return { kind: 'provider', address: `${provider}`, version, archive, record };
  } catch {
    return undefined; // somebody has put it there
  }
}
