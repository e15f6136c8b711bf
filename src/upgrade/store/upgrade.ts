/**
 * Upgrades a store at the start. Every step adds files, may be repeated, and writes the same in any process. So there is
 * no lock and no journal: the format is written last, and until then each start does what is left.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { bulkhead } from 'cockatiel';
import * as z from 'zod';
import { LarderError } from '../../common/errors.ts';
import { parseDisposable } from '../../common/json.ts';
import type { Logger } from '../../common/logger.ts';
import type { Files } from '../../storage/files.ts';
import type { Redis } from '../../storage/redis.ts';
import { type Upgrade, upgradeDirectory } from './artifacts.ts';
import { endLastUses, saveLastUses } from './last-use.ts';
import { METADATA_FILE, readMetadata } from './metadata.ts';
import { mergeFirstSeen, upgradeAuthority, upgradeFirstSeen, upgradePins, upgradeSeal } from './state.ts';
import { type Survey, surveyStore } from './survey.ts';

/** 0.1 wrote format 1 and 0.2 format 2, both without naming it. Raise it when this release could not use a store. */
const FORMAT = 2;
const FORMAT_FILE = 'state/format.json';
/** What only 0.1 has in its data directory, also beside a bucket. */
const OLD_LOCAL_FILES = ['seal.json', 'tls/ca.key', 'locks', METADATA_FILE];
const DIRECTORIES_AT_ONCE = 8;
const VERSIONS_AT_ONCE = 16;
const PROGRESS_EVERY_MS = 5_000;

const formatSchema = z.object({ format: z.number(), release: z.string() });

interface Store {
  readonly files: Files;
  /** The data directory. Without a bucket, it is the same as `files`. */
  readonly local: Files;
  /** Its path. */
  readonly data: string;
  readonly scratch: string;
  readonly redis: Redis | undefined;
}

/**
 * Brings a store to the current format, without any upstream.
 * @param release of this program
 * @throws STORAGE, also for a newer format
 */
export async function upgradeStore(store: Store, release: string, logger: Logger): Promise<void> {
  const { files, local, data, redis } = store;
  // Beside a bucket, the data directory of any one replica may be the only one with the seal or the authority.
  const outdated: Files[] = [];
  for (const place of new Set([files, local])) {
    if (!(await isCurrent(place, release))) outdated.push(place);
  }
  if (outdated.length === 0) return;

  const showReading = (): unknown => logger.info('reading the store to find its format');
  const survey = outdated.includes(files) ? await withProgress(surveyStore(files), showReading) : undefined;
  const isOld = survey?.isOld || OLD_LOCAL_FILES.some((path) => existsSync(join(data, path)));
  if (isOld) {
    logger.info('upgrading the store of Larder 0.1');
    const metadata = await readMetadata(data, redis);
    await upgradeSeal(files, local, metadata);
    await upgradeFirstSeen(files, metadata);
    await upgradeAuthority(files, local, logger);
  }
  if (isOld && survey) {
    await upgradePins(files);
    await upgradeArtifacts(store, survey, logger);
  }
  for (const path of survey?.spellings ?? []) await mergeFirstSeen(files, path, await files.readText(path));
  for (const place of outdated) {
    await place.writeText(FORMAT_FILE, JSON.stringify({ format: FORMAT, release })).catch((error) => {
      if (isOld) throw error;
      logger.warn(`${FORMAT_FILE} cannot be written`, { error }); // a full store can still serve
    });
  }
}

/** @throws STORAGE when the format is newer or cannot be read */
async function isCurrent(files: Files, release: string): Promise<boolean> {
  const text = await files.readText(FORMAT_FILE);
  if (text === undefined) return false;
  const named = parseDisposable(formatSchema, text);
  if (!named) {
    const hint = 'remove it, unless a newer release has used the store';
    throw new LarderError('STORAGE', `${FORMAT_FILE} in the store is damaged`, { hint });
  }
  if (named.format <= FORMAT) return named.format === FORMAT;
  throw new LarderError(
    'STORAGE',
    `the store has format ${named.format} of Larder ${named.release}, but Larder ${release} reads formats up to ${FORMAT}`,
    { hint: `run Larder ${named.release} or newer, or restore a backup` },
  );
}

async function upgradeArtifacts(store: Store, { directories, lastUses }: Survey, logger: Logger): Promise<void> {
  const { files, local, data, scratch } = store;
  const counts = { upgraded: 0, unverified: 0, total: lastUses.size };
  const upgrade: Upgrade = {
    files,
    root: files === local ? data : undefined,
    scratch,
    limit: bulkhead(VERSIONS_AT_ONCE, Number.POSITIVE_INFINITY),
    report(path, problem) {
      counts[problem ? 'unverified' : 'upgraded'] += 1;
      if (problem) logger.warn(`a file is not served: ${problem}`, { path, hint: 'warm or import it again' });
    },
  };
  await saveLastUses(files, lastUses);
  const limit = bulkhead(DIRECTORIES_AT_ONCE, Number.POSITIVE_INFINITY);
  const all = Promise.all(Array.from(directories, (path) => limit.execute(() => upgradeDirectory(upgrade, path))));
  await withProgress(all, () => logger.info('upgrading archives and packages', counts));
  await endLastUses(files);
  logger.info('the store is upgraded', counts);
}

function withProgress<T>(work: Promise<T>, show: () => void): Promise<T> {
  const timer = setInterval(show, PROGRESS_EVERY_MS);
  return work.finally(() => clearInterval(timer));
}
