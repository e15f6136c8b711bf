/** Records the SHA-256 from the first download of a file without a published checksum. Only a purge removes it. */
import type { Tool } from '../../address/tool.ts';
import type { Version } from '../../address/version.ts';
import type { ArtifactCache } from '../../cache/artifact-cache.ts';
import { LarderError } from '../../common/errors.ts';
import type { Catalog } from '../../storage/catalog.ts';
import type { Files } from '../../storage/files.ts';
import { assetPath, firstHashPath, toolLayout } from './layout.ts';
import type { ReleaseFile } from './release.ts';

const SHA256 = /^[0-9a-f]{64}$/;

interface Store {
  readonly catalog: Catalog;
  readonly files: Files;
  readonly artifacts: ArtifactCache;
}

/** A file that has been fetched or imported. */
export interface Arrived {
  readonly sha256: string;
  readonly bytes: number;
}

/**
 * Returns undefined for a file that has never been fetched or imported. Restores a missing or damaged hash from the
 * hash file of the stored file.
 * @throws INTEGRITY, STORAGE
 */
export async function readFirstHash(
  { catalog, artifacts }: Store,
  tool: Tool,
  version: Version,
  name: string,
): Promise<string | undefined> {
  const path = firstHashPath(tool, version, name);
  const text = (await catalog.readText(path))?.trim();
  if (text && SHA256.test(text)) return text;
  const hashPath = toolLayout.hashPathOf(assetPath(tool, version, name));
  const copy = (await catalog.find(hashPath)) && (await catalog.readText(hashPath))?.trim();
  if (copy && SHA256.test(copy)) {
    await catalog.writeText(path, copy);
    return copy;
  }
  if (text === undefined) return undefined;
  const hint = `restore it, or run larder purge '${tool} ${version}' to accept whatever GitHub has now`;
  throw artifacts.disputes.note(path, path, new LarderError('INTEGRITY', `${path} is damaged`, { hint }));
}

/** Like `readFirstHash`, but looks at the listing first. That saves a read for files that rarely have a first hash. */
export async function findFirstHash(
  store: Store,
  tool: Tool,
  version: Version,
  name: string,
): Promise<string | undefined> {
  return (await store.catalog.find(firstHashPath(tool, version, name))) && readFirstHash(store, tool, version, name);
}

/** Records a file's hash, unless another replica already has. @throws INTEGRITY if the hashes differ; STORAGE */
export async function keepFirstHash(
  { catalog, files }: Store,
  tool: Tool,
  version: Version,
  { name, size }: ReleaseFile,
  { sha256, bytes }: Arrived,
): Promise<void> {
  const subject = `${name} of ${tool} ${version}`;
  // Without this check, the error page of a proxy could be recorded as the file.
  if (bytes !== size) throw new LarderError('INTEGRITY', `${subject} should have ${size} bytes but has ${bytes}`);
  const path = firstHashPath(tool, version, name);
  const first = (await files.createText(path, sha256)).trim();
  if (first !== sha256)
    throw new LarderError('INTEGRITY', `${subject} should have the SHA-256 ${first} but has ${sha256}`);
  await catalog.writeText(path, sha256); // so that the catalogs of all replicas learn of it
}
