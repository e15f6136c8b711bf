import { Module } from '../address/address.ts';
import { explain } from '../errors.ts';
import type { Mirror } from '../mirror/mirror.ts';
import type { Download } from '../mirror/mirrored.ts';
import { computeSha256, type Files } from '../storage/files.ts';
import { listStored, type StoredFile } from './inventory.ts';
import type { ItemProgress, Progress } from './jobs.ts';

/** Reads every stored archive and package again. Moves what is damaged to `damaged/` and fetches it again. */
export async function verify(files: Files, mirror: Mirror, progress: Progress, signal: AbortSignal): Promise<void> {
  const { stored } = await listStored(files);
  const items: ItemProgress[] = stored.map(({ path }) => ({ item: path, state: 'waiting' }));
  progress.items = items;
  for (const [index, file] of stored.entries()) {
    if (signal.aborted) return;
    const item = file.path;
    try {
      items[index] = { item, state: await verifyFile(files, file, mirror) };
    } catch (error) {
      items[index] = { item, state: 'failed', reason: explain(error) };
    }
  }
}

async function verifyFile(files: Files, file: StoredFile, mirror: Mirror): Promise<'present' | 'stored'> {
  const { path, hashPath } = file;
  const stored = await files.open(path);
  if (!stored) return 'present'; // until just now, and should not come back
  const actual = await computeSha256(stored).finally(() => stored.close());
  const { size, sha256 = actual } = await find(file, mirror);
  if (size !== undefined && actual === sha256) return 'present';
  if (actual !== sha256) {
    await files.remove(hashPath); // nothing that takes its place has been verified
    await files.move(path, `damaged/${path}`);
  }
  try {
    await (await find(file, mirror)).store();
  } catch (error) {
    throw new Error(`it is damaged and cannot be fetched again: ${explain(error)}`);
  }
  return 'stored';
}

function find({ path, contents: [content] }: StoredFile, mirror: Mirror): Promise<Download> {
  if (content?.archive) {
    const { provider, version, platform } = content.archive;
    return mirror.openProvider(provider).findArchive(version, platform);
  }
  const [, hostname = '', namespace = '', name = '', system = '', file = ''] = path.split('/');
  const module = Module.parse(hostname, namespace, name, system);
  return mirror.openModule(module).findPackage(file.replace('.tar.gz', ''));
}
