import { LRUCache } from 'lru-cache';
import type { HostState } from '../../cache/host-state.ts';
import type { Background } from '../../common/background.ts';
import { explain, hasCode, type LarderError } from '../../common/errors.ts';
import type { Logger } from '../../common/logger.ts';
import type { Metrics } from '../../common/metrics.ts';
import { remember, upTo } from '../../common/remember.ts';
import { responsiveNow } from '../../common/responsive-time.ts';
import type { Timing } from '../../common/timing.ts';
import type { Upstream } from '../upstream.ts';
import { type AskedFor, Host, type HostRequest, type LastTrouble, type Protocol, protocolOf } from './host.ts';
import { type Identity, isClient } from './identity.ts';
import { isPassedOn, type Pause, pauseError, type Refusal, readPause } from './pause.ts';
import { type PauseRecord, SharedPauses } from './shared-pauses.ts';

const CHECK_EVERY_MS = 250;
/** A host that no request has needed for this long is no longer probed. */
const FORGET_AFTER_MS = 3_600_000;
/** For this long after a failure, `status` shows that failure instead of saying that the host is slow. */
const RECENT_FAILURE_MS = 60_000;

/** A pause as `status`, `doctor` and `resume` show it. */
interface DescribedPause {
  readonly host: string;
  readonly message: string;
}

/**
 * Tracks the state of each registry, file host and git host, its last failure, and the pauses that it has asked for.
 * Every request passes through here. A host that is slow or failing is probed until it recovers.
 */
export class HostHealth {
  private readonly hosts = new LRUCache<string, Host>(upTo(1_000));
  /** The names of the upstreams that a request has been sent for. */
  private readonly asked = new LRUCache<string, true>(upTo(1_000));
  private pausesReadAt = 0;

  constructor(
    private readonly timing: Timing,
    private readonly metrics: Metrics,
    private readonly pauses = new SharedPauses(),
    private readonly hasGitHubCredential = false,
  ) {}

  start(background: Background, logger: Pick<Logger, 'info' | 'warn'>): void {
    background.every('probing hosts', Math.min(CHECK_EVERY_MS, this.timing.probeMs), () => this.check(logger));
  }

  /** Sends a request and records its outcome. @throws UPSTREAM_UNREACHABLE at once while the host is down */
  async watch<T>(request: HostRequest, send: () => Promise<T>): Promise<T> {
    const host = this.hostAt(request.url);
    host.admit(request);
    this.asked.set(nameOf(request.upstream), true);
    return host.observe(request, send);
  }

  /** Records that a part of a response has arrived for a request to this URL, so its host is not silent. */
  noteProgress(url: URL): void {
    this.hosts.peek(originOf(url))?.noteProgress();
  }

  /** Whether this process has sent a request for an upstream. If not, its health is unknown. */
  hasAsked(upstream: AskedFor): boolean {
    return this.asked.has(nameOf(upstream));
  }

  /**
   * Returns the pause that a response asks for, and starts it at all replicas. Starts none if the request was made only
   * to pass a client's request on, or if another Larder reports the pause of its own upstream. Never rejects.
   */
  async notePause(upstream: Upstream, response: Refusal): Promise<Pause | undefined> {
    const { url, statusCode } = response;
    const pause = readPause(response, this.timing.unavailableMs, upstream.loginSetting);
    if (!pause || upstream.startsNoPause || upstream.isOptional || isPassedOn(response)) return pause;
    if (statusCode < 500) this.hostAt(url).becomeHealthy(); // the host works, so other identities may use it
    const { hostname, gitHost } = upstream;
    await this.pauses.add({ ...pause, origin: originOf(url), upstream: { hostname, gitHost } });
    return pause;
  }

  /** @throws UPSTREAM_UNREACHABLE with `retryAfter`, while this identity is paused at the host */
  async requireNoPause(upstream: AskedFor, url: URL, identity: Identity): Promise<void> {
    await this.readPauses();
    this.hostAt(url).noteIdentity(upstream, identity);
    const error = this.findPauseError(url, identity);
    if (error) throw error;
  }

  /** Reads the pauses that other replicas have started and ended. Never rejects. */
  async readPauses(): Promise<void> {
    this.pausesReadAt = performance.now();
    await this.pauses.read();
    // Track paused hosts that this replica has never contacted, so that it serves stale responses at once.
    for (const { origin, upstream, identity } of this.pauses.list())
      if (!this.hosts.has(origin)) this.hostAt(new URL(origin)).noteIdentity(upstream, identity);
  }

  /** Describes the pauses that stop the mirror's own requests, and how to end them. Call `readPauses` first. */
  listPauses(): (DescribedPause & { readonly upstream: AskedFor })[] {
    return this.pauses.list().flatMap((pause) => {
      const { origin, identity, upstream, loginSetting } = pause;
      // GitHub's limit for anonymous requests no longer matters once the operator has set a credential.
      const isLifted = this.hasGitHubCredential && loginSetting?.includes('github.token');
      if (isClient(identity) || isLifted || pause !== this.pauses.find(origin, identity)) return [];
      const { host, message } = describePause(pause);
      return { host, upstream, message: `${message}; to end the pause now, run larder resume ${host}` };
    });
  }

  /**
   * Ends pauses at all replicas, also those of clients' tokens, and returns them.
   * @param names the hosts to resume, or the upstreams that use them; if empty, all pauses end
   * @throws STORAGE
   */
  async endPauses(names: readonly string[]): Promise<DescribedPause[]> {
    const isNamed = ({ origin, upstream }: PauseRecord): boolean =>
      names.some((name) => [new URL(origin).host, upstream.gitHost ?? upstream.hostname].includes(name.toLowerCase()));
    return (await this.pauses.end((pause) => names.length === 0 || isNamed(pause))).map(describePause);
  }

  /** Remembers an error for `listLastTroubles`, if it is the fault of the upstream. */
  noteLastTrouble(url: URL, upstream: AskedFor & Pick<Upstream, 'isOptional'>, error: unknown): void {
    if (upstream.isOptional) return;
    if (hasCode(error, 'UPSTREAM_UNREACHABLE', 'UPSTREAM_REFUSED', 'UPSTREAM_INVALID', 'INTEGRITY'))
      this.hostAt(url).lastTroubles.set(nameOf(upstream), { upstream, at: Date.now(), message: explain(error) });
  }

  /**
   * Returns the combined state of the hosts that one fetch needs. The first host in trouble decides.
   * @param listHosts is called for each check, because a response may add a host
   * @param protocol `git` if the fetch may use git, so that a pause of git's credentials counts
   */
  of(listHosts: () => readonly (URL | undefined)[], protocol: Protocol = 'http'): HostState {
    const findTroubled = (): Host | undefined => {
      for (const url of listHosts()) {
        const host = url && this.hosts.peek(originOf(url));
        if (host?.findTrouble(protocol)) return host;
      }
    };
    return {
      findTrouble: () => findTroubled()?.findTrouble(protocol),
      mayRefresh: () => findTroubled()?.mayRefresh() ?? true,
    };
  }

  /** Returns a warning for each pause and each silent or failing host. For operators only: it may name a private path. */
  describe(): string[] {
    const pauses = this.listPauses();
    const errors = [...this.hosts.values()].flatMap((host) => {
      const error = host.findOutage();
      const repeatsPause = error?.retryAfter && pauses.some((pause) => pause.host === host.name);
      return error && !repeatsPause ? explain(error) : [];
    });
    return [...pauses.map(({ message }) => message), ...errors];
  }

  /** Returns the last failure of each upstream, or else why it is paused or sends nothing right now. */
  listLastTroubles(): LastTrouble[] {
    const hosts = [...this.hosts.values()];
    const failures = hosts.flatMap((host) => [...host.lastTroubles.values()]).sort((a, b) => a.at - b.at);
    const newest = new Map(failures.map((failure) => [nameOf(failure.upstream), failure]));
    const noteCurrent = (upstream: AskedFor, message: string): void =>
      void newest.set(nameOf(upstream), { upstream, at: Date.now(), message });
    for (const host of hosts) {
      const { upstream } = host;
      const trouble = upstream && host.findTrouble(protocolOf(upstream));
      if (!trouble || trouble.kind === 'failing' || trouble.kind === 'slow') continue;
      const hasJustFailed = Date.now() - (newest.get(nameOf(upstream))?.at ?? 0) < RECENT_FAILURE_MS;
      if (!hasJustFailed) noteCurrent(upstream, trouble.error.message);
    }
    for (const { upstream, message } of this.listPauses()) noteCurrent(upstream, message);
    return [...newest.values()];
  }

  /** Starts the probes that are due, logs changes of state, and updates the metric. */
  private check(logger: Pick<Logger, 'info' | 'warn'>): void {
    // During a pause, cached responses are served and no request reads the pauses. Poll them to see `larder resume`.
    const isReadDue = performance.now() - this.pausesReadAt >= this.timing.statePollMs;
    if (isReadDue && this.pauses.list().length > 0) void this.readPauses();
    const counts = new Map<string, number>();
    for (const host of [...this.hosts.values()]) {
      if (responsiveNow() - host.neededAt > FORGET_AFTER_MS) host.forget();
      host.reportChange(logger);
      host.probeIfDue();
      if (!host.upstream) continue;
      const { hostname } = host.upstream;
      counts.set(hostname, (counts.get(hostname) ?? 0) + (host.findTrouble(protocolOf(host.upstream)) ? 1 : 0));
    }
    for (const [registry, count] of counts) this.metrics.troubledHosts.set({ host: registry }, count);
  }

  private findPauseError(url: URL, identity: Identity): LarderError | undefined {
    const pause = this.pauses.find(originOf(url), identity);
    return pause && pauseError(url.host, pause);
  }

  private hostAt(url: URL): Host {
    const create = (): Host => new Host(url.host, this.timing, (identity) => this.findPauseError(url, identity));
    return remember(this.hosts, originOf(url), create);
  }
}

function describePause(pause: PauseRecord): DescribedPause {
  const { host } = new URL(pause.origin);
  return { host, message: explain(pauseError(host, pause)) };
}

function nameOf({ hostname, gitHost }: AskedFor): string {
  return gitHost ? `git ${gitHost}` : hostname;
}

/** Unlike `URL.origin`, it also tells ssh hosts apart. */
function originOf({ protocol, host }: URL): string {
  return `${protocol}//${host}`;
}
