import { LRUCache } from 'lru-cache';
import type { Background } from '../common/background.ts';
import type { Logger } from '../common/logger.ts';
import { codeOf, type Metrics } from '../common/metrics.ts';
import { remember, upTo } from '../common/remember.ts';
import { DAY_MS } from '../common/timing.ts';
import type { MetadataStore } from '../storage/metadata-store.ts';
import type { Mirrored } from './mirrored.ts';
import { type ListUse, mostUsedFirst, type UsedLists } from './used-lists.ts';

const REFRESH_EVERY_MS = 250;
/** How many lists of one registry a run checks, so that a process that has just started does not read them all. */
const MAX_CHECKS = 50;
/**
 * The shortest time between two refreshes of a list. `warm.follow` needs refreshes also with `freshness.versions: 0`.
 */
const SHORTEST_PERIOD_MS = 1_000;

/** The rate limit for refreshes at one registry, which replicas share. */
interface Turn {
  /** When the next request may be sent, in milliseconds since the epoch. */
  readonly nextAt: number;
  /** The lists that were requested last. Other replicas skip them, because their fetches may still be running. */
  readonly addresses: readonly string[];
}

interface RefresherOptions {
  readonly usedLists: UsedLists;
  readonly metadataStore: Pick<MetadataStore, 'get' | 'set'>;
  /** @throws a refusal of the policy */
  readonly open: (use: ListUse) => Pick<Mirrored, 'findListedAt' | 'refreshList' | 'listHost'>;
  /** Implements `warm.follow`. It is notified when a list has been fetched. */
  readonly follower: { wants(address: string): boolean; follow(use: ListUse): void };
  readonly freshMs: number;
  /** The rate limit for each registry. */
  readonly requestsPerSecond: number;
  readonly isSealed: () => boolean;
  readonly logger: Pick<Logger, 'debug'>;
  readonly metrics: Metrics;
}

/** Refreshes the lists of versions that clients use before they expire, so that clients rarely wait for a registry. */
export class Refresher {
  /** When to check each list again, by address. Times are in milliseconds since the epoch. */
  private readonly dueAt = new LRUCache<string, number>(upTo(20_000));
  private readonly nextTurnAt = new Map<string, number>();

  constructor(private readonly options: RefresherOptions) {}

  start(background: Background): void {
    background.every('refreshing lists', REFRESH_EVERY_MS, () => this.run());
  }

  /** Starts the refreshes that are due, as far as the rate limits allow. Does not wait for their responses. */
  private async run(): Promise<void> {
    const { usedLists, follower, freshMs, requestsPerSecond, isSealed } = this.options;
    if (requestsPerSecond === 0 || isSealed()) return;
    const byRegistry = new Map<string, ListUse[]>();
    for (const use of usedLists.list()) {
      const isInUse = freshMs > 0 && Date.now() - use.lastAt < DAY_MS;
      if (!isInUse && !follower.wants(use.address)) continue;
      const [hostname = ''] = use.address.split('/', 1);
      remember(byRegistry, hostname, () => []).push(use);
    }
    for (const [hostname, uses] of byRegistry) await this.runFor(hostname, uses);
  }

  private async runFor(hostname: string, uses: readonly ListUse[]): Promise<void> {
    const { metadataStore, requestsPerSecond } = this.options;
    const gapMs = 1_000 / requestsPerSecond;
    if (isInFuture(this.nextTurnAt.get(hostname), gapMs)) return;
    const { periodMs } = this;
    // Lists that were fetched together expire together. Start early enough that the rate limit lets the last one be
    // refreshed in time.
    const leadMs = Math.min(periodMs / 2, periodMs / 5 + uses.length * gapMs);
    const renewAfterMs = periodMs - leadMs;
    const due = await this.findDue(uses, renewAfterMs, 1 + Math.floor(REFRESH_EVERY_MS / gapMs));
    if (due.length === 0) return;

    const key = `refresh ${hostname}`;
    const turn = await metadataStore.get<Turn>(key, 0);
    const now = Date.now();
    const turnAt = turn && turn.nextAt <= now + gapMs ? turn.nextAt : now;
    const isRecent = now - turnAt < Math.min(renewAfterMs, 2_000);
    let nextAt = Math.max(turnAt, now - REFRESH_EVERY_MS);
    const chosen: ListUse[] = [];
    for (const use of due) {
      if (nextAt > now) break;
      if (isRecent && turn?.addresses.includes(use.address)) continue;
      if (!this.options.open(use).listHost.mayRefresh()) break;
      chosen.push(use);
      nextAt += gapMs;
    }
    this.nextTurnAt.set(hostname, nextAt);
    if (chosen.length === 0) return;
    void metadataStore.set(key, { nextAt, addresses: chosen.map(({ address }) => address) } satisfies Turn, DAY_MS);
    for (const use of chosen) {
      this.dueAt.set(use.address, now + renewAfterMs);
      void this.refresh(use);
    }
  }

  /** Returns the most used lists that no replica has fetched within `renewAfterMs`. */
  private async findDue(uses: readonly ListUse[], renewAfterMs: number, limit: number): Promise<ListUse[]> {
    const { open, follower } = this.options;
    const candidates = uses.filter(({ address }) => !isInFuture(this.dueAt.get(address), this.periodMs));
    const due: ListUse[] = [];
    for (const use of candidates.sort(mostUsedFirst).slice(0, MAX_CHECKS)) {
      try {
        const dueAt = (await open(use).findListedAt()) + renewAfterMs;
        if (!isInFuture(dueAt, renewAfterMs)) {
          if (due.push(use) === limit) break;
        } else {
          this.dueAt.set(use.address, dueAt);
          follower.follow(use); // a client or another replica has fetched it
        }
      } catch {
        this.dueAt.set(use.address, Date.now() + renewAfterMs); // it is blocked, or no longer mirrored
      }
    }
    return due;
  }

  private get periodMs(): number {
    return Math.max(this.options.freshMs, SHORTEST_PERIOD_MS);
  }

  private async refresh(use: ListUse): Promise<void> {
    const { open, follower, logger } = this.options;
    try {
      await open(use).refreshList();
      this.options.metrics.refreshedLists.inc({ code: 'OK' });
      follower.follow(use);
    } catch (error) {
      this.options.metrics.refreshedLists.inc({ code: codeOf(error) });
      // `HostHealth` warns about the host.
      logger.debug('a list could not be refreshed', { address: use.address, error });
    }
  }
}

/**
 * Whether a time is in the future. A time more than `longestMs` ahead does not count, because it must come from a wrong
 * clock.
 */
function isInFuture(time: number | undefined, longestMs: number): boolean {
  const leftMs = (time ?? 0) - Date.now();
  return leftMs > 0 && leftMs <= longestMs;
}
