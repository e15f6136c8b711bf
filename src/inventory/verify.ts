import { randomUUID } from 'node:crypto';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { Module } from '../address/address.ts';
import { explain } from '../errors.ts';
import type { ItemProgress, Job } from '../jobs/jobs.ts';
import type { Mirror } from '../kinds/mirrors.ts';
import type { Download } from '../mirror/mirrored.ts';
import type { Parts } from '../mirror/parts.ts';
import { computeSha256, type Files, storing } from '../storage/files.ts';
import { listStoredFiles, type StoredFile } from './stored-files.ts';

interface VerifyOptions extends Pick<Parts, 'files' | 'catalog'> {
  readonly mirror: Mirror;
  /** A local directory for temporary files. */
  readonly scratch: string;
  readonly signal: AbortSignal;
}

/** Reads every stored archive, package and bundle again. Keeps what is damaged in `damaged/` and replaces it. */
export async function verify(job: Job, options: VerifyOptions): Promise<void> {
  options.catalog.expireAll();
  const stored = await listStoredFiles(options.catalog);
  const items: ItemProgress[] = stored.map(({ path }) => ({ item: path, state: 'waiting' }));
  job.items = items;
  for (const [index, file] of stored.entries()) {
    if (options.signal.aborted) return;
    const item = file.path;
    try {
      items[index] = { item, state: await verifyFile(file, job.heal ?? true, options) };
    } catch (error) {
      items[index] = { item, state: 'failed', reason: explain(error) };
    }
  }
}

/** Lists what `verify` has moved aside: where it is now, where it was, its size in bytes, and when it was written. */
export async function listDamaged(files: Files): Promise<{ id: string; file: string; size: number; at: string }[]> {
  const damaged = [];
  for await (const { path, size, modifiedAt } of files.walk('damaged')) {
    damaged.push({ id: path, file: path.slice('damaged/'.length), size, at: new Date(modifiedAt).toISOString() });
  }
  return damaged;
}

async function verifyFile(file: StoredFile, heal: boolean, options: VerifyOptions): Promise<'present' | 'stored'> {
  const { catalog, mirror } = options;
  let state = await examine(file, options);
  if (state === 'damaged' && !file.archive) state = await examine(file, options); // it may just have been replaced
  if (state === 'intact' || state === 'gone') return 'present'; // what was removed should not come back
  if (!heal) throw new Error(`it is ${state}`);
  if (file.contents[0]?.kind === 'repository') return repairBundle(file, file.contents[0].address, state, options);
  if (file.archive) {
    await catalog.remove(file.hashPath);
    if (state === 'damaged') await catalog.setAside(file.path);
  } else if (state === 'damaged') {
    await distrustPackage(file, options); // one that only lacks its hash may be arriving, and get it any moment
  }
  try {
    await (await find(file, mirror)).store();
  } catch (error) {
    throw new Error(`it is ${state} and cannot be fetched again: ${explain(error)}`);
  }
  return 'stored';
}

/**
 * Moves the hash of a module's package to `damaged/`, and copies the package there. Only the hash may be damaged, so the
 * package stays until a download replaces it. Without a hash it is neither listed nor served.
 */
async function distrustPackage({ path, hashPath }: StoredFile, options: VerifyOptions): Promise<void> {
  const { files, catalog, scratch } = options;
  const stored = await files.open(path);
  if (!stored) return;
  const copy = join(scratch, randomUUID());
  try {
    await catalog.setAside(hashPath);
    await storing(() => writeFile(copy, stored.read()));
    await files.add(copy, `damaged/${path}`);
  } finally {
    await Promise.all([stored.close(), rm(copy, { force: true })]);
  }
}

/** Leaves the bundle in place until there is a good one: replicas remove their clones of a repository that is gone. */
async function repairBundle(
  { hashPath }: StoredFile,
  address: string,
  state: 'damaged' | 'unverified',
  { catalog, mirror }: VerifyOptions,
): Promise<'stored'> {
  const repository = mirror.openRepository(new URL(`https://${address}`));
  try {
    await repository.repair();
  } catch (withoutHost) {
    await catalog.remove(hashPath); // so that neither an export nor an import takes the bundle for intact
    await repository.fetchAgain().catch((error) => {
      const reasons = `${explain(error)}; ${explain(withoutHost)}`;
      const advice = `to import it, export ${address} without --since at a mirror that has it`;
      throw new Error(`it is ${state} and cannot be fetched again: ${reasons}; ${advice}`);
    });
  }
  return 'stored';
}

async function examine(
  file: StoredFile,
  { files, mirror }: VerifyOptions,
): Promise<'intact' | 'gone' | 'damaged' | 'unverified'> {
  const stored = await files.open(file.path);
  if (!stored) return 'gone';
  const actual = await computeSha256(stored).finally(() => stored.close());
  const hash = await files.readText(file.hashPath);
  const expected = file.archive ? (await find(file, mirror)).sha256 : hash;
  if (expected !== undefined && actual !== expected) return 'damaged';
  const isGarbled = file.archive && !/^(?:h1:\S{44}|zh:\S{64})$/.test(hash?.trim() ?? '');
  return hash === undefined || isGarbled ? 'unverified' : 'intact';
}

function find({ path, archive }: StoredFile, mirror: Mirror): Promise<Omit<Download, 'open'>> {
  if (archive) return mirror.openProvider(archive.provider).findArchive(archive.version, archive.platform);
  const [, hostname = '', namespace = '', name = '', system = '', file = ''] = path.split('/');
  const module = Module.parse(hostname, namespace, name, system);
  return mirror.openModule(module).findPackage(file.replace('.tar.gz', ''));
}
