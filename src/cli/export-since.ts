/** What `export --since` leaves out, because an earlier export has carried it. */
import { createReadStream } from 'node:fs';
import { readFile, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { createInterface } from 'node:readline';
import { archiveName } from '../address/address.ts';
import { LarderError } from '../errors.ts';
import type { InventoryEntry } from '../inventory/inventory.ts';
import { parseProviderAddress } from '../terraform/sources.ts';
import {
  explainRefusedManifest,
  ignoreMissing,
  MANIFEST_FILE,
  type Manifest,
  parseManifest,
} from '../transfer/manifest.ts';

/** What the other side has. */
export interface Carried extends Pick<Manifest, 'since'> {
  readonly earlier: NonNullable<Manifest['earlier']>;
  readonly refs: NonNullable<Manifest['refs']>;
}

/**
 * Lists the files of an export and of all that came before it.
 * @param path of its manifest, or of its directory
 * @throws NOT_FOUND, INVALID_REQUEST
 */
export async function readCarried(path: string): Promise<Carried> {
  const file = (await stat(path).catch(ignoreMissing))?.isDirectory() ? join(path, MANIFEST_FILE) : path;
  const bytes = await readFile(file).catch(ignoreMissing);
  const hint = `give --since the ${MANIFEST_FILE} of the last export that the other side has imported`;
  if (!bytes) throw new LarderError('NOT_FOUND', `there is no ${file}`, { hint });
  const { files, earlier, blocks, refs = {} } = parse(file, bytes, hint);
  const own = Object.entries(files).map(([path, sha256]) => [path, { sha256, at: blocks?.at }] as const);
  // Without its refs, as in an export of 0.3, the other side cannot tell whether it has a bundle.
  const all = [...Object.entries(earlier ?? {}), ...own].filter(([path]) => !path.endsWith('.bundle') || refs[path]);
  return { earlier: Object.fromEntries(all), refs, since: blocks?.at };
}

function parse(file: string, bytes: Buffer, hint: string): Manifest {
  try {
    return parseManifest(dirname(file), bytes);
  } catch (cause) {
    const message = `${file} is no manifest that this release can continue: ${explainRefusedManifest(bytes)}`;
    throw new LarderError('INVALID_REQUEST', message, { hint, cause });
  }
}

/** Returns whether a path still belongs to something stored. What has been purged is no longer expected on the other side. */
export function selectStored(inventory: readonly InventoryEntry[]): (path: string) => boolean {
  const paths = new Set(inventory.flatMap(pathsOf));
  // Only the record of a module tells its package, and `import` looks for a package only by its record.
  return (path) => paths.has(path) || /^modules\/.*\.tar\.gz$/.test(path);
}

function pathsOf({ kind, address, version, platforms }: InventoryEntry): string[] {
  if (kind === 'repository') return [`repositories/${address}.bundle`];
  if (kind === 'module') return [`modules/${address}/${version}.json`];
  const provider = parseProviderAddress(address);
  const names = [
    `${version}.release.json`,
    ...platforms.map((platform) => archiveName({ provider, version, platform })),
  ];
  return names.map((name) => `${address}/${name}`);
}

/** Lists the names and the objects of the refs in a git bundle. They stand in its first lines. */
export async function readBundleRefs(file: string): Promise<string[]> {
  const input = createReadStream(file);
  const names = new Set<string>();
  try {
    for await (const line of createInterface({ input })) {
      if (line === '') break;
      const [, object, name] = /^(\w+) (refs\/\S+)$/.exec(line) ?? [];
      if (!object || !name) continue;
      names.add(object);
      if (!name.startsWith('refs/heads/')) names.add(name); // a mirror that also asks the host loses deleted branches
    }
  } finally {
    input.destroy();
  }
  return [...names];
}
