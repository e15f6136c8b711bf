/** Sums up the last 30 days for the page Overview. */
import * as z from 'zod';
import { daySchema, type Period } from '../activity/days.ts';
import { Cli } from '../address/cli.ts';
import type { KindName, Subject } from '../address/pattern.ts';
import { compareVersions, isPrerelease } from '../address/version.ts';
import { remember } from '../common/remember.ts';
import { DAY_MS } from '../common/timing.ts';
import { type Infer, kind, time } from '../schemas.ts';
import type { Counts } from '../storage/tally.ts';
import { nameKey } from './name-key.ts';

const MAX_MOST_USED = 10;
const MAX_OUTDATED = 500;
const MAX_CLIENTS = 20;
/**
 * A client that has downloaded a newer version since still counts as a user of the old version for this long, because one
 * name, such as that of a CI system, may stand for many configurations.
 */
const MOVED_ON_AFTER_MS = 7 * DAY_MS;

const mostUsedSchema = z.object({
  kind,
  address: z.string().describe('The two public registries are counted together; this is the address used last'),
  downloads: z.number().describe('Since `since`'),
  clients: z.number().describe('How many names have downloaded it since `clientsSince`'),
});
export type MostUsed = Infer<typeof mostUsedSchema>;

const outdatedSchema = z.object({
  kind,
  address: z.string(),
  version: z.string().optional().describe('Missing for a repository'),
  blocked: z.string().optional().describe('The reason of its block'),
  newest: z.string().optional().describe('The newest cached release that is not blocked, if that is newer'),
  clients: z.array(z.string()).describe(`The latest first, at most ${MAX_CLIENTS}`),
  clientCount: z.number(),
  lastAt: time,
});
export type Outdated = Infer<typeof outdatedSchema>;

export const overviewSchema = z.object({
  since: time.describe('Traffic and downloads are counted from here: 30 days ago, or later if counting began later'),
  clientsSince: time.describe('The same for the names of clients'),
  days: z.array(daySchema).describe('The oldest first, without the days before `since`'),
  savedBytes: z.number().describe('How much more was sent to clients than was fetched from upstreams; at least 0'),
  providers: z.array(mostUsedSchema).describe(`The ${MAX_MOST_USED} most downloaded providers`),
  modules: z.array(mostUsedSchema).describe(`The ${MAX_MOST_USED} most downloaded modules`),
  outdated: z
    .array(outdatedSchema)
    .describe(`The blocked and the old versions that clients still use, blocked ones first, at most ${MAX_OUTDATED}`),
  outdatedCount: z.number(),
});
export type Overview = Infer<typeof overviewSchema>;

interface Sources {
  readonly period: Period;
  readonly usage: Counts<[kind: KindName, address: string, version: string, client: string]>;
  readonly stored: readonly (Subject & { readonly withdrawn?: true | undefined })[];
  /** Returns the reason of the block that covers a version. */
  readonly findBlock: (subject: Subject) => string | undefined;
}

/** The last download of one version by one client. */
interface Use extends Subject {
  readonly client: string;
  readonly lastAt: number;
}

export function summarize({ period, usage, stored, findBlock }: Sources): Overview {
  const uses = usage.rows.flatMap(([[kind, address, version, client], , lastAt]): Use[] =>
    lastAt >= period.start ? [{ kind, address, version: version || undefined, client, lastAt }] : [],
  );
  const saved = period.days.reduce((total, { sentBytes, fetchedBytes }) => total + sentBytes - fetchedBytes, 0);
  const mostUsed = rankByUse(uses, period.downloads);
  const listMostUsed = (wanted: KindName): MostUsed[] =>
    mostUsed.filter(({ kind, address }) => kind === wanted && !Cli.at(address)).slice(0, MAX_MOST_USED);
  const outdated = listOutdated(uses, findNewest(stored, findBlock), findBlock);
  return {
    since: new Date(period.since).toISOString(),
    clientsSince: new Date(Math.max(period.start, usage.since)).toISOString(),
    days: period.days,
    savedBytes: Math.max(0, saved),
    providers: listMostUsed('provider'),
    modules: listMostUsed('module'),
    outdated: outdated.slice(0, MAX_OUTDATED),
    outdatedCount: outdated.length,
  };
}

/** @param uses the latest first */
function rankByUse(uses: readonly Use[], downloads: Period['downloads']): MostUsed[] {
  const byName = new Map<string, { subject: Subject; downloads: number; clients: Set<string> }>();
  const totalsOf = (subject: Subject) =>
    remember(byName, nameKey(subject), () => ({ subject, downloads: 0, clients: new Set<string>() }));
  for (const use of uses) totalsOf(use).clients.add(use.client);
  for (const download of downloads) totalsOf(download).downloads += download.count;
  return Array.from(byName.values(), ({ subject: { kind, address }, downloads, clients }) => {
    return { kind, address, downloads, clients: clients.size };
  }).sort((a, b) => b.downloads - a.downloads || b.clients - a.clients);
}

/** Returns the newest cached release of each name. Nobody should be told to move to a blocked or withdrawn version. */
function findNewest(stored: Sources['stored'], findBlock: Sources['findBlock']): Map<string, string> {
  const newest = new Map<string, string>();
  for (const entry of stored) {
    const { version } = entry;
    if (!version || isPrerelease(version) || entry.withdrawn || findBlock(entry) !== undefined) continue;
    if (isNewer(version, newest.get(nameKey(entry)) ?? '0.0.0')) newest.set(nameKey(entry), version);
  }
  return newest;
}

/** @param uses the latest first */
function listOutdated(
  uses: readonly Use[],
  newestByName: ReadonlyMap<string, string>,
  findBlock: Sources['findBlock'],
): Outdated[] {
  const laterUses = new Map<string, Use[]>();
  const found = new Map<string, Omit<Outdated, 'clients' | 'clientCount'> & { clients: Set<string> }>();
  for (const use of uses) {
    const { kind, address, version, client, lastAt } = use;
    const later = remember(laterUses, `${nameKey(use)} ${client}`, () => []);
    const hasMovedOn = Date.now() - lastAt > MOVED_ON_AFTER_MS && later.some((next) => isNewer(next.version, version));
    later.push(use);
    const blocked = findBlock(use);
    const cached = newestByName.get(nameKey(use));
    const newest = isNewer(cached, version) ? cached : undefined;
    // The users of a blocked version stay listed: they may still have it on their disks.
    if (blocked === undefined && (!newest || hasMovedOn)) continue;
    const row = { kind, address, version, blocked, newest, lastAt: new Date(lastAt).toISOString() };
    const key = JSON.stringify([nameKey(use), version, blocked]);
    remember(found, key, () => ({ ...row, clients: new Set<string>() })).clients.add(client);
  }
  const isBlocked = ({ blocked }: Outdated): number => Number(blocked !== undefined);
  return Array.from(found.values(), ({ clients, ...row }) => {
    return { ...row, clients: [...clients].slice(0, MAX_CLIENTS), clientCount: clients.size };
  }).sort((a, b) => isBlocked(b) - isBlocked(a) || b.clientCount - a.clientCount);
}

function isNewer(version: string | undefined, than: string | undefined): boolean {
  return version !== undefined && than !== undefined && compareVersions(version, than) > 0;
}
