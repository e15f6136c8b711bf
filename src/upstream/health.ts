import { LRUCache } from 'lru-cache';
import type { Background } from '../background.ts';
import type { HostState, Trouble } from '../cache/metadata-cache.ts';
import { hasCode, LarderError } from '../errors.ts';
import type { Logger } from '../logger.ts';
import type { Metrics } from '../metrics.ts';
import type { Timing } from '../timing.ts';
import { isHostDown } from './failures.ts';

/** When a download has had no answer for this long, its host is probed. Some hosts fetch a file before they answer. */
const SUSPECT_MS = 5_000;
const CHECK_EVERY_MS = 250;
/** A longer `Retry-After` is cut to this, so that recovery takes 10 s at most. */
const LONGEST_PAUSE_MS = 8_000;
/** A host is down when so many different requests in a row got no answer. A single path may fail by itself. */
const DOWN_AFTER_PATHS = 3;
/** A host that nobody has needed for this long is no longer probed. */
const FORGET_AFTER_MS = 3_600_000;

/** One request to a host, with its retries and redirects. */
export interface HostRequest {
  readonly url: URL;
  /** The configured registry that it is made for, or `git`. A label of metrics. */
  readonly registry: string;
  /** Whether a healthy host may take long for it. Such a request is also sent while its host is down. */
  readonly isDownload: boolean;
  /** Asks the host something small, within a deadline. Throws as the request does. */
  readonly probe: () => Promise<unknown>;
  /**
   * Asks a request to give up its connection and to try again, because its host has left another request unanswered.
   * @param isBack whether the host answers again
   */
  readonly restart?: ((isBack: boolean) => void) | undefined;
  /** Aborts when the caller no longer wants the answer. */
  readonly cancelled?: AbortSignal | undefined;
}

/** Names the host of a registry's API, for `relate`. */
export function apiOf(hostname: string, kind: 'providers' | 'modules'): string {
  return `${kind} ${hostname}`;
}

/** Names the host that has the files of a provider, a module or a repository; for a registry, the one used last. */
export function filesOf(owner: { toString(): string }): string {
  return `files ${owner}`;
}

/**
 * Knows which registries, file hosts and git hosts are slow, silent or failing. It learns that from all requests, and
 * probes such a host in the background until it is back.
 */
export class HostHealth {
  private readonly hosts = new LRUCache<string, Host>({ max: 1_000 });
  private readonly origins = new LRUCache<string, string>({ max: 20_000 });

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
    return host.observe(request, send);
  }

  /** Notes that a host has sent `Retry-After`, before the request is tried again. */
  notePause(url: URL, error: LarderError): void {
    this.hostAt(url).fail(error);
  }

  /** Notes which host something is at. @param name such as one from `apiOf` or `filesOf` */
  relate(name: string, url: URL): void {
    this.origins.set(name, originOf(url));
  }

  /** Returns the state of the hosts that the names are related to, now or later. */
  of(...names: string[]): HostState {
    const findTroubled = (): Host | undefined => {
      for (const name of names) {
        const host = this.hosts.peek(this.origins.get(name) ?? '');
        if (host?.findTrouble()) return host;
      }
    };
    return { findTrouble: () => findTroubled()?.findTrouble(), mayRefresh: () => findTroubled()?.mayRefresh() ?? true };
  }

  /** Returns one sentence for each host in trouble. They may name private addresses, so they are for operators. */
  describe(): string[] {
    return [...this.hosts.values()].flatMap((host) => host.findFullError()?.message ?? []);
  }

  /** Lists the hosts that are slow or silent now, each with the `registry` of its last request. */
  listLate(): { name: string; registry: string; message: string }[] {
    return [...this.hosts.values()].flatMap((host) => {
      const trouble = host.findTrouble();
      if (!trouble || trouble.kind === 'failing') return [];
      return [{ name: host.name, registry: host.registry, message: trouble.error.message }];
    });
  }

  /** Starts the probes that are due, and reports changes. */
  private check(logger: Pick<Logger, 'info' | 'warn'>): void {
    const counts = new Map<string, number>();
    for (const [origin, host] of [...this.hosts.entries()]) {
      const isForgotten = performance.now() - host.neededAt > FORGET_AFTER_MS;
      const isTroubled = !isForgotten && host.findTrouble() !== undefined;
      counts.set(host.registry, (counts.get(host.registry) ?? 0) + Number(isTroubled));
      if (isForgotten) this.hosts.delete(origin);
      else {
        host.reportChange(logger);
        host.probeIfDue();
      }
    }
    for (const [registry, count] of counts) this.metrics.troubledHosts.set({ host: registry }, count);
  }

  private hostAt(url: URL): Host {
    const host = this.hosts.get(originOf(url)) ?? new Host(url.host, this.timing);
    this.hosts.set(originOf(url), host);
    return host;
  }
}

/** Times are by `performance.now()`. */
class Host {
  registry = '';
  neededAt = performance.now();
  /** Whether the log has its current trouble. */
  private isReported = false;
  private trouble: Trouble | undefined;
  /** The error of the request that has failed last, with the address that `trouble` leaves out. */
  private lastFailure: LarderError | undefined;
  /** The requests that began after the last prompt answer and still wait, the oldest first. */
  private readonly waiting = new Set<{ readonly request: HostRequest; readonly startedAt: number; sentAt: number }>();
  /** How each path went wrong since the last prompt answer. */
  private readonly faults = new Map<string, 'late' | 'error' | 'unanswered'>();
  private latest: HostRequest | undefined;
  private lastAnswered: HostRequest | undefined;
  private lastProbed: HostRequest | undefined;
  /** Whether a document or a probe has timed out since the last prompt answer. */
  private hasBeenSilent = false;
  private isProbing = false;
  private nextProbeAt = 0;
  private nextRefreshAt = 0;

  constructor(
    readonly name: string,
    private readonly timing: Timing,
  ) {}

  findTrouble(): Trouble | undefined {
    if (this.trouble || !this.hasWaitedFor(this.timing.slowMs, (request) => !request.isDownload)) return this.trouble;
    return { kind: 'silent', error: this.tooSlow() };
  }

  /** Returns the error of the current trouble with all its details, for operators. */
  findFullError(): LarderError | undefined {
    const trouble = this.findTrouble();
    return trouble?.kind === 'failing' ? this.lastFailure : trouble?.error;
  }

  /** Lets one refresh through every few seconds, which shows when only some paths of the host fail. */
  mayRefresh(): boolean {
    if (this.trouble?.kind === 'slow') return true;
    if (performance.now() < this.nextRefreshAt) return false;
    this.nextRefreshAt = performance.now() + this.pauseAfter(this.trouble?.error);
    return true;
  }

  /** @throws UPSTREAM_UNREACHABLE with the last reason, while the host is down */
  admit(request: HostRequest): void {
    this.registry = request.registry;
    this.neededAt = performance.now();
    this.latest = request;
    const unanswered = [...this.faults.values()].filter((fault) => fault === 'unanswered');
    if (request.isDownload || !this.trouble || unanswered.length < DOWN_AFTER_PATHS) return;
    const { message, hint, retryAfter, answer, connection } = this.trouble.error;
    const said = `${message}; it is asked again in a few seconds`;
    throw new LarderError('UPSTREAM_UNREACHABLE', said, { hint, retryAfter, answer, connection });
  }

  async observe<T>(request: HostRequest, send: () => Promise<T>): Promise<T> {
    const entry = { request, startedAt: performance.now(), sentAt: performance.now() };
    this.waiting.add(entry);
    const end = (error?: unknown): void => {
      const isLatestNews = this.waiting.delete(entry); // else the host has answered another request meanwhile
      const isLate = !request.isDownload && performance.now() - entry.startedAt >= this.timing.slowMs;
      if (hasCode(error, 'SEALED')) {
        this.forgetTrouble(); // no probe could find out when it ends
        this.isReported = false;
      }
      if (request.cancelled?.aborted || hasCode(error, 'SEALED', 'STORAGE')) return;
      if (hasCode(error, 'UPSTREAM_UNREACHABLE')) {
        if (!isLatestNews) return;
        this.noteFailure(request, error);
        if (isLate && isHostDown(error)) this.noteSilence();
      } else if (!isLate) this.noteAnswer(request);
      else if (isLatestNews) this.noteLateAnswer(request);
    };
    try {
      const answer = await send();
      end();
      return answer;
    } catch (error) {
      end(error);
      throw error;
    }
  }

  fail(error: LarderError): void {
    this.lastFailure = error;
    this.trouble = { kind: 'failing', error: this.withoutAddress(error) };
    if (error.retryAfter === undefined) return;
    this.nextProbeAt = performance.now() + this.pauseAfter(error);
    this.nextRefreshAt = this.nextProbeAt;
  }

  reportChange(logger: Pick<Logger, 'info' | 'warn'>): void {
    const error = this.findFullError();
    if (error && !this.isReported) logger.warn('a host is in trouble, so known answers are served at once', { error });
    if (!error && this.isReported) logger.info('a host is back', { host: this.name });
    this.isReported = error !== undefined;
  }

  /**
   * Repeats the latest request. While only one path is known to fail, every second probe repeats the last request that
   * was answered instead, so that one broken path does not keep its host in trouble.
   */
  probeIfDue(): void {
    if (this.isProbing || performance.now() < this.nextProbeAt) return;
    if (!this.findTrouble() && !this.hasWaitedFor(SUSPECT_MS, () => true)) return;
    const triesAnother = this.faults.size === 1 && this.lastProbed === this.latest;
    const request = (triesAnother && this.lastAnswered) || this.latest;
    if (!request) return;
    this.lastProbed = request;
    this.isProbing = true;
    this.nextProbeAt = performance.now() + this.timing.probeMs;
    this.observe({ ...request, isDownload: false, cancelled: undefined, restart: undefined }, request.probe)
      .catch(() => {}) // `observe` has noted it
      .finally(() => {
        this.isProbing = false;
      });
  }

  private noteAnswer(request: HostRequest): void {
    if (this.hasBeenSilent) for (const entry of this.waiting) entry.request.restart?.(true);
    this.lastAnswered = request;
    this.forgetTrouble();
  }

  private forgetTrouble(): void {
    this.hasBeenSilent = false;
    this.trouble = undefined;
    this.waiting.clear();
    this.faults.clear();
  }

  /** Downloads that still wait for their first byte would do so for minutes. */
  private noteSilence(): void {
    this.hasBeenSilent = true;
    for (const entry of this.waiting) {
      if (performance.now() - entry.sentAt < SUSPECT_MS) continue;
      entry.sentAt = performance.now();
      entry.request.restart?.(false);
    }
  }

  private noteLateAnswer({ url }: HostRequest): void {
    if (this.trouble?.kind === 'failing') this.faults.clear();
    this.noteFault(url, 'late');
    this.trouble = { kind: 'slow', error: this.tooSlow() };
  }

  /** An answer such as 500 may concern a single provider, so it counts for the host only when a second path has it. */
  private noteFailure({ url }: HostRequest, error: LarderError): void {
    this.noteFault(url, isHostDown(error) ? 'unanswered' : 'error');
    if (isHostDown(error) || this.faults.size > 1 || this.trouble) this.fail(error);
  }

  private noteFault({ pathname }: URL, fault: 'late' | 'error' | 'unanswered'): void {
    this.faults.delete(pathname);
    this.faults.set(pathname, fault);
    const [oldest = ''] = this.faults.keys();
    if (this.faults.size > DOWN_AFTER_PATHS) this.faults.delete(oldest);
  }

  private hasWaitedFor(ms: number, counts: (request: HostRequest) => boolean): boolean {
    for (const { request, startedAt } of this.waiting) if (counts(request)) return performance.now() - startedAt >= ms;
    return false;
  }

  /** Removes the requested path from an error. All clients of the host get this error, and the path may be private. */
  private withoutAddress(error: LarderError): LarderError {
    if (error.connection) return error; // it names only the host
    const said = error.answer ? `answered ${error.answer.status} to another request` : 'has failed another request';
    return new LarderError(error.code, `${this.name} ${said}`, error);
  }

  private tooSlow(): LarderError {
    return new LarderError(
      'UPSTREAM_UNREACHABLE',
      `${this.name} takes more than ${this.timing.slowMs / 1_000} s to answer`,
    );
  }

  private pauseAfter(error: LarderError | undefined): number {
    return error?.retryAfter ? Math.min(error.retryAfter * 1_000, LONGEST_PAUSE_MS) : this.timing.probeMs;
  }
}

/** Unlike `URL.origin`, it also tells ssh hosts apart. */
function originOf({ protocol, host }: URL): string {
  return `${protocol}//${host}`;
}
