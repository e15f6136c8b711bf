import * as z from 'zod';
import type { Platform } from '../address/address.ts';
import type { Version } from '../address/version.ts';
import { explain, hasCode, LarderError } from '../common/errors.ts';
import type { Mirror } from '../kinds/mirrors.ts';
import type { MirroredProvider } from '../kinds/providers/mirrored-provider.ts';
import type { Infer } from '../schemas.ts';
import { type ConfigFile, type Problem, problemSchema } from '../terraform/input.ts';
import { type LockEntry, readLockFile } from '../terraform/lock-file.ts';
import { platformSchema } from '../terraform/needs.ts';

export const lockOptionsSchema = z.strictObject({
  platforms: z.array(platformSchema).optional().describe('By default all platforms'),
  fetch: z.boolean().optional().describe('Store the archives of the platforms, so that their h1: is known'),
  allChecksums: z.boolean().optional().describe('Add the zh: of the other platforms too'),
});
type LockOptions = Infer<typeof lockOptionsSchema>;

const lockedProviderSchema = z.object({
  address: z.string(),
  version: z.string(),
  outcome: z.enum(['completed', 'unchanged', 'failed']),
  added: z.array(z.string()),
  missing: z.array(z.object({ platform: z.string(), reason: z.string() })).describe('Platforms without a known h1:'),
  unsupported: z.array(z.string()).describe('The named platforms for which the version does not exist'),
  reason: z.string().optional(),
});
export type LockedProvider = Infer<typeof lockedProviderSchema>;

export const completedLockFileSchema = z.object({
  text: z.string(),
  problems: z.array(problemSchema),
  providers: z.array(lockedProviderSchema),
});
export type CompletedLockFile = Infer<typeof completedLockFileSchema>;

/** Adds the hashes that a lock file lacks: `zh:` for the platforms, `h1:` where it is known. Changes nothing else. */
export async function completeLockFile(
  { path, text }: ConfigFile,
  options: LockOptions,
  mirror: Mirror,
): Promise<CompletedLockFile> {
  const { entries, problems } = readLockFile(text);
  const found: Problem[] = problems.map((problem) => ({ file: path, ...problem }));
  const providers: LockedProvider[] = [];
  let completed = text;
  let [line, position] = [text.split('\n').length, text.length];
  for (const entry of entries.sort((a, b) => b.start - a.start)) {
    const { provider, version, start } = entry;
    const name = { address: `${provider}`, version };
    line -= text.slice(start, position).split('\n').length - 1;
    position = start;
    const report = (message: string) => found.push({ file: path, line, message });
    try {
      const hashes = await findHashes(entry, options, mirror);
      for (const platform of hashes.unsupported) report(`${provider} ${version} does not exist for ${platform}`);
      completed = addHashes(completed, entry, hashes.added);
      providers.unshift({ ...name, outcome: hashes.added.length > 0 ? 'completed' : 'unchanged', ...hashes });
    } catch (error) {
      const reason = explain(error);
      report(reason);
      providers.unshift({ ...name, outcome: 'failed', reason, added: [], missing: [], unsupported: [] });
    }
  }
  return { text: completed, problems: found, providers };
}

/** @throws INTEGRITY when the entry locks other archives than the registry has */
async function findHashes(
  { provider, version, hashes }: LockEntry,
  { platforms, fetch, allChecksums }: LockOptions,
  mirror: Mirror,
): Promise<Pick<LockedProvider, 'added' | 'missing' | 'unsupported'>> {
  const mirrored = mirror.openProvider(provider);
  const { packages } = (await mirrored.release(version)).value;
  const checksumOf = (platform: Platform): string => `zh:${packages[platform]?.sha256}`;
  const published = Object.keys(packages);
  const conflict = findConflict({ provider, version, hashes }, published.map(checksumOf));
  if (conflict) throw conflict;

  const wanted = published.filter((platform) => platforms?.includes(platform) ?? true);
  const absent = fetch ? await storeArchives(mirrored, version, wanted) : [];
  // The provider is opened again, because the downloads may have used up its deadline.
  const known = (await mirror.openProvider(provider).hashes(version)).value;
  const all = new Set([
    ...wanted.flatMap((platform) => known[platform] ?? []),
    ...(allChecksums ? published : wanted).map(checksumOf),
  ]);
  const withoutH1 = wanted.filter(
    (platform) => !absent.includes(platform) && !known[platform]?.some((hash) => hash.startsWith('h1:')),
  );
  return {
    added: [...all].filter((hash) => !hashes.includes(hash)).sort(),
    missing: platforms ? withoutH1.map((platform) => ({ platform, reason: 'its archive is not stored' })) : [],
    unsupported: platforms?.filter((platform) => !published.includes(platform) || absent.includes(platform)) ?? [],
  };
}

/** Stores archives. Returns the platforms that only SHA256SUMS names: the registry neither lists nor has them. */
async function storeArchives(mirrored: MirroredProvider, version: Version, platforms: Platform[]): Promise<Platform[]> {
  const store = async (platform: Platform): Promise<Platform[]> => {
    try {
      await (await mirrored.findArchive(version, platform)).store();
      return [];
    } catch (error) {
      if (!hasCode(error, 'NOT_FOUND')) throw error;
      const listed = (await mirrored.versions()).value.versions.find((each) => each.version === version);
      if (!listed || listed.platforms.includes(platform)) throw error;
      return [platform];
    }
  };
  return (await Promise.all(platforms.map(store))).flat();
}

/**
 * Returns the error for an entry that locks other archives than the registry has, so that no hash may be added to it.
 * @param published the hashes of all platforms
 */
export function findConflict(
  { provider, version, hashes }: Pick<LockEntry, 'provider' | 'version' | 'hashes'>,
  published: readonly string[],
): LarderError | undefined {
  const locked = hashes.filter((hash) => /^zh:[0-9a-f]{64}$/.test(hash));
  if (locked.length === 0 || locked.some((hash) => published.includes(hash))) return undefined;
  const message = `${provider} ${version} has none of the zh: hashes that are locked: the lock file names other bytes than the registry`;
  return new LarderError('INTEGRITY', message, {
    hint: 'find out why it has changed; to accept it, remove its hashes from the lock file',
  });
}

/** Inserts hashes into the `hashes` list of an entry, in the order in which the CLIs sort them. */
function addHashes(text: string, { start, end }: LockEntry, hashes: readonly string[]): string {
  if (hashes.length === 0) return text;
  const newLine = text.includes('\r\n') ? '\r\n' : '\n';
  let list = text.slice(start, end) || `${newLine}  hashes = []`;
  const present = Array.from(list.matchAll(/"([^"\n]*)"|(?:#|\/\/).*|\/\*[\s\S]*?\*\//g)).filter(([, hash]) => hash);
  const last = present.at(-1);
  const gap = last && !list.includes('\n') ? ' ' : `${newLine}    `;
  const listEnd = list.slice(0, -1).trimEnd().length;
  const additions: [index: number, text: string][] = [];
  for (const hash of hashes) {
    const next = present.find(([, known = '']) => known > hash);
    additions.push(next ? [next.index, `"${hash}",${gap}`] : [listEnd, `${gap}"${hash}",`]);
  }
  const isContinued = additions.some(([index]) => index === listEnd);
  const lastEnd = last ? last.index + last[0].length : 0;
  if (last && isContinued && !/^\s*,/.test(list.slice(lastEnd))) additions.unshift([lastEnd, ',']);
  if (list[listEnd] === ']' && !last) additions.push([listEnd, `${newLine}  `]);
  for (const [index, addition] of additions.sort(([a], [b]) => a - b).reverse()) {
    list = list.slice(0, index) + addition + list.slice(index);
  }
  return text.slice(0, start) + list + text.slice(end);
}
