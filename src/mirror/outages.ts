import { setTimeout as delay } from 'node:timers/promises';
import { LRUCache } from 'lru-cache';
import type { Version } from '../address/version.ts';
import {
  CHECK_EVERY_MS,
  DeadlineError,
  type HostState,
  isOutage,
  LateError,
  type Trouble,
} from '../cache/host-state.ts';
import type { Fetched } from '../cache/metadata-cache.ts';
import type { Validity } from '../cache/validity.ts';
import { unlessLate } from '../common/async.ts';
import type { LarderError } from '../common/errors.ts';
import type { Logger } from '../common/logger.ts';
import { upTo } from '../common/remember.ts';
import type { Timing } from '../common/timing.ts';
import { type Offer, OUTAGE_WARNING } from './offer.ts';

/** The wait outlasts the upstream's deadline a little, to see a timeout. `limits.metadataDeadline` has room for that. */
const DEADLINE_FACTOR = 1.05;

/** A client's request for a list of versions. */
interface ListRequest {
  readonly address: string;
  /** The hostname of the origin, for the warning. */
  readonly hostname: string;
  readonly listHost: HostState;
  readonly fileHost: HostState;
  /** By `performance.now()`. */
  readonly startedAt: number;
  readonly deadlineMs: number;
  readonly validity: Validity;
}

/** Hides the versions that clients could not download during an outage. A host that is only slow has no outage. */
export class Outages {
  /** The hidden versions that have been logged, by address. */
  private readonly logged = new LRUCache<string, string>(upTo(10_000));

  constructor(
    private readonly timing: Timing,
    private readonly logger: Pick<Logger, 'info'>,
  ) {}

  /**
   * Removes the `unstored` versions from an offer if the list host or the file host is silent or failing, or if the fetch
   * of the list has failed. A shortened offer is never reused, and a full one only while both hosts respond.
   */
  async hide(offer: Fetched<Offer>, unstored: readonly Version[], request: ListRequest): Promise<Fetched<Offer>> {
    const { address, hostname, validity } = request;
    const outage = await this.findOutage(offer, request);
    validity.while(() => !outage && listTroubles(request).every(({ kind }) => kind === 'slow'));
    if (!outage) {
      this.logged.delete(address);
      return offer;
    }
    const hidden = unstored.join(', ');
    if (this.logged.get(address) !== hidden)
      this.logger.info('versions that are not cached are hidden during an outage', {
        address,
        versions: hidden,
        error: outage,
      });
    this.logged.set(address, hidden);
    const versions = offer.value.versions.filter(({ version }) => !unstored.includes(version));
    const warning = `${OUTAGE_WARNING} ${hostname} or its files cannot be reached: ${hidden}.`;
    return {
      ...offer,
      stale: outage,
      value: { ...offer.value, versions, warnings: [...offer.value.warnings, warning] },
    };
  }

  /** Returns the reason of an outage. If a host is quiet, waits until it responds, fails or counts as silent. */
  private async findOutage({ stale, value }: Fetched<Offer>, request: ListRequest): Promise<LarderError | undefined> {
    // The fetch of this list may fail while its host is healthy. At a slow host, that failure is likely a timeout.
    const hasFailed = stale && !(stale instanceof LateError) && stale !== value.missingDates;
    if (hasFailed && request.listHost.findTrouble()?.kind !== 'slow') return stale;
    const deadline = request.startedAt + request.deadlineMs * DEADLINE_FACTOR;
    // A fetch begins before its request is sent, so the fetch is late a moment before its host counts as quiet.
    if (stale instanceof DeadlineError && !listTroubles(request).some(isOutage))
      await unlessLate(
        Math.min(this.timing.slowMs, deadline - performance.now()),
        stale.fetching.catch(() => {}),
      );
    for (;;) {
      const troubles = listTroubles(request);
      const outage = troubles.find(isOutage);
      if (outage) return outage.error;
      if (!troubles.some(({ kind }) => kind === 'quiet') || performance.now() >= deadline) return undefined;
      await delay(CHECK_EVERY_MS);
    }
  }
}

function listTroubles({ listHost, fileHost }: ListRequest): Trouble[] {
  return [listHost, fileHost].flatMap((host) => host.findTrouble() ?? []);
}
