import * as z from 'zod';
import type { KindName } from '../address/pattern.ts';
import { explain } from '../common/errors.ts';
import type { ItemProgress, Job } from '../jobs/jobs.ts';
import { type Damage, type Kind, listStores, type SharedParts } from '../kinds/kind.ts';
import { type Infer, time } from '../schemas.ts';
import { computeSha256, type Files } from '../storage/files.ts';
import { listStoredFiles, type StoredFile } from '../storage/stored-files.ts';

interface VerifyOptions extends Pick<SharedParts, 'files' | 'catalog'> {
  readonly kinds: Readonly<Record<KindName, Kind>>;
  readonly signal: AbortSignal;
}

/** Reads every stored artifact again. Keeps what is damaged in `damaged/` and replaces it. Names what is lost. */
export async function verify(job: Job, options: VerifyOptions): Promise<void> {
  options.catalog.expireAll();
  const stores = Object.values(options.kinds).flatMap(listStores);
  const lost = (await Promise.all(stores.map((store) => store.listLost()))).flat();
  const lostPaths = new Set(lost.map(({ path }) => path));
  const stored = (await listStoredFiles(stores)).filter(({ path }) => !lostPaths.has(path));
  const items: ItemProgress[] = stored.map(({ path }) => ({ item: path, state: 'waiting' }));
  for (const { path, hint } of lost) items.push({ item: path, state: 'failed', reason: `it is lost; ${hint}` });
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

export const damagedFileSchema = z.object({
  id: z.string().describe('Its path in the store now'),
  file: z.string().describe('The path that it had'),
  size: z.number(),
  at: time.describe('When it was written'),
});
export type DamagedFile = Infer<typeof damagedFileSchema>;

/** Lists the files that `verify` has moved to `damaged/`. */
export async function listDamaged(files: Files): Promise<DamagedFile[]> {
  const damaged = [];
  for await (const { path, size, modifiedAt } of files.walk('damaged')) {
    damaged.push({ id: path, file: path.slice('damaged/'.length), size, at: new Date(modifiedAt).toISOString() });
  }
  return damaged;
}

async function verifyFile(
  file: StoredFile,
  heal: boolean,
  { files, kinds }: VerifyOptions,
): Promise<'present' | 'stored'> {
  const kind = kinds[file.kind];
  let state = await examine(file, kind, files);
  if (state === 'damaged') state = await examine(file, kind, files); // it may have been replaced while it was read
  // A file that was purged meanwhile must not be fetched again.
  if (state === 'intact' || state === 'gone') return 'present';
  if (!heal) throw new Error(`it is ${state}`);
  try {
    await kind.repair(file, state);
  } catch (error) {
    throw new Error(`it is ${state} and cannot be fetched again: ${explain(error)}`);
  }
  return 'stored';
}

async function examine(file: StoredFile, kind: Kind, files: Files): Promise<'intact' | 'gone' | Damage> {
  const stored = await files.open(file.path);
  if (!stored) return 'gone';
  const actual = await computeSha256(stored).finally(() => stored.close());
  const { sha256, isHashValid } = await kind.readExpected(file, await files.readText(file.hashPath), actual);
  if (sha256 !== undefined && actual !== sha256) return 'damaged';
  return isHashValid ? 'intact' : 'unverified';
}
