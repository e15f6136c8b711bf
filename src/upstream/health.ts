import { LRUCache } from 'lru-cache';
import type { Background } from '../background.ts';
import type { HostState } from '../cache/metadata-cache.ts';
import { explain, hasCode } from '../errors.ts';
import type { Logger } from '../logger.ts';
import type { Metrics } from '../metrics.ts';
import { upTo } from '../remember.ts';
import type { Timing } from '../timing.ts';
import { type AskedFor, Host, type HostRequest, type LastTrouble } from './host.ts';
import type { Pause } from './pause.ts';

const CHECK_EVERY_MS = 250;
/** A host that nobody has needed for this long is no longer probed. */
const FORGET_AFTER_MS = 3_600_000;
/** A failure of this age or less is reported in place of the note that its host is slow. */
const RECENT_FAILURE_MS = 60_000;

/**
 * Has one record for each registry, file host and git host: whether it is slow, silent or failing, the pause that it has
 * asked for, and its last failure. Learns that from all requests, and probes a host in trouble until it is back.
 */
export class HostHealth {
  private readonly hosts = new LRUCache<string, Host>(upTo(1_000));
  /** The names of the upstreams that a request has been sent for. */
  private readonly asked = new LRUCache<string, true>(upTo(1_000));

  constructor(
    private readonly timing: Timing,
    private readonly metrics: Metrics,
  ) {}

  start(background: Background, logger: Pick<Logger, 'info' | 'warn'>): void {
    background.every('probing hosts', Math.min(CHECK_EVERY_MS, this.timing.probeMs), () => this.check(logger));
  }

  /** Sends a request and notes how its host answers. @throws UPSTREAM_UNREACHABLE at once while the host is down */
  async watch<T>(request: HostRequest, send: () => Promise<T>): Promise<T> {
    const host = this.hostAt(request.url);
    host.admit(request);
    this.asked.set(nameOf(request.upstream), true);
    return host.observe(request, send);
  }

  /** Whether this process has sent a request for an upstream. Without one, the lack of trouble means nothing. */
  hasAsked(upstream: AskedFor): boolean {
    return this.asked.has(nameOf(upstream));
  }

  notePause(url: URL, pause: Pause): void {
    this.hostAt(url).notePause(pause);
  }

  /** @throws UPSTREAM_UNREACHABLE with `retryAfter`, during the pause of a host */
  requireNoPause(url: URL, hasCredentials: boolean): void {
    this.hostAt(url).requireNoPause(hasCredentials);
  }

  /** Remembers an error for `listLastTroubles`, if it is the fault of the upstream. */
  noteLastTrouble(url: URL, upstream: AskedFor, error: unknown): void {
    if (hasCode(error, 'UPSTREAM_UNREACHABLE', 'UPSTREAM_REFUSED', 'UPSTREAM_INVALID', 'INTEGRITY'))
      this.hostAt(url).lastTroubles.set(nameOf(upstream), { upstream, at: Date.now(), message: explain(error) });
  }

  /** Returns the state of some hosts. @param listHosts is called for each question, because answers may name new hosts */
  of(listHosts: () => readonly (URL | undefined)[]): HostState {
    const findTroubled = (): Host | undefined => {
      for (const url of listHosts()) {
        const host = url && this.hosts.peek(originOf(url));
        if (host?.findTrouble()) return host;
      }
    };
    return { findTrouble: () => findTroubled()?.findTrouble(), mayRefresh: () => findTroubled()?.mayRefresh() ?? true };
  }

  /** Returns one sentence for each host in trouble. They may name private addresses, so they are for operators. */
  describe(): string[] {
    return [...this.hosts.values()].flatMap((host) => host.findFullError() ?? []).map(explain);
  }

  /** Returns the last trouble of each upstream. One that is slow or silent is in trouble before any request has failed. */
  listLastTroubles(): LastTrouble[] {
    const hosts = [...this.hosts.values()];
    const failures = hosts.flatMap((host) => [...host.lastTroubles.values()]).sort((a, b) => a.at - b.at);
    const newest = new Map(failures.map((failure) => [nameOf(failure.upstream), failure]));
    for (const host of hosts) {
      const { upstream } = host;
      const trouble = host.findTrouble();
      if (!upstream || !trouble || trouble.kind === 'failing') continue;
      const hasJustFailed = Date.now() - (newest.get(nameOf(upstream))?.at ?? 0) < RECENT_FAILURE_MS;
      if (!hasJustFailed) newest.set(nameOf(upstream), { upstream, at: Date.now(), message: trouble.error.message });
    }
    return [...newest.values()];
  }

  /** Starts the probes that are due, and reports changes. */
  private check(logger: Pick<Logger, 'info' | 'warn'>): void {
    const counts = new Map<string, number>();
    for (const host of [...this.hosts.values()]) {
      if (performance.now() - host.neededAt > FORGET_AFTER_MS) host.forget();
      host.reportChange(logger);
      host.probeIfDue();
      const registry = host.upstream?.hostname;
      if (registry) counts.set(registry, (counts.get(registry) ?? 0) + (host.findTrouble() ? 1 : 0));
    }
    for (const [registry, count] of counts) this.metrics.troubledHosts.set({ host: registry }, count);
  }

  private hostAt(url: URL): Host {
    const host = this.hosts.get(originOf(url)) ?? new Host(url.host, this.timing);
    this.hosts.set(originOf(url), host);
    return host;
  }
}

function nameOf({ hostname, gitHost }: AskedFor): string {
  return gitHost ? `git ${gitHost}` : hostname;
}

/** Unlike `URL.origin`, it also tells ssh hosts apart. */
function originOf({ protocol, host }: URL): string {
  return `${protocol}//${host}`;
}
