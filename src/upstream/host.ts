import type { Trouble } from '../cache/metadata-cache.ts';
import { hasCode, LarderError } from '../errors.ts';
import type { Logger } from '../logger.ts';
import type { Timing } from '../timing.ts';
import { type Pause, pauseError, scopeOf } from './pause.ts';
import type { Upstream } from './upstream.ts';

/** When a download has had no answer for this long, its host is probed. Some hosts fetch a file before they answer. */
const SUSPECT_MS = 5_000;
/** The longest time between two probes when a host passes on the pause of another one, so that recovery takes 10 s at most. */
const LONGEST_PROBE_GAP_MS = 8_000;
/** A host is down when so many different requests in a row got no answer. A single path may fail by itself. */
const DOWN_AFTER_PATHS = 3;

/** The configured upstream that a host is asked for. Its hostname is a label of metrics. */
export type AskedFor = Pick<Upstream, 'hostname' | 'gitHost'>;

/** The last failure of an upstream. It stays after a recovery, and may be a refusal or an invalid answer. */
export interface LastTrouble {
  readonly upstream: AskedFor;
  /** In milliseconds since the epoch. */
  readonly at: number;
  readonly message: string;
}

/** One request to a host, with its retries and redirects. */
export interface HostRequest {
  readonly url: URL;
  readonly upstream: AskedFor;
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

/** What `HostHealth` knows about one host. Times are by `performance.now()`. */
export class Host {
  /** The upstream that the host was last asked for. */
  upstream: AskedFor | undefined;
  /** By the name of the upstream. A file host may serve several. */
  readonly lastTroubles = new Map<string, LastTrouble>();
  neededAt = performance.now();
  /** Whether its current trouble has been logged. */
  private isReported = false;
  private trouble: Trouble | undefined;
  /** The latest pause for all requests, and the latest for those without credentials. They may be over. */
  private readonly pauses: { all?: Pause; anonymous?: Pause } = {};
  /** Whether any request has had credentials, so that a limit for requests without them is no trouble. */
  private getsCredentials = false;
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
    const paused = this.findPauseError(this.getsCredentials);
    if (paused) return { kind: 'failing', error: paused };
    if (this.trouble || !this.hasWaitedFor(this.timing.slowMs, (request) => !request.isDownload)) return this.trouble;
    return { kind: 'silent', error: this.tooSlow() };
  }

  /** Returns the error of the current trouble with all its details, for operators. */
  findFullError(): LarderError | undefined {
    const trouble = this.findTrouble();
    return trouble === this.trouble && trouble?.kind === 'failing' ? this.lastFailure : trouble?.error;
  }

  /** Keeps the pause that ends last. */
  notePause(pause: Pause): void {
    const scope = scopeOf(pause);
    if (pause.until > (this.pauses[scope]?.until ?? 0)) this.pauses[scope] = pause;
    this.neededAt = performance.now();
  }

  requireNoPause(hasCredentials: boolean): void {
    this.getsCredentials ||= hasCredentials;
    const error = this.findPauseError(hasCredentials);
    if (error) throw error;
  }

  /** Ends the probes of a host that nobody needs. Its last failures stay. */
  forget(): void {
    this.forgetTrouble();
    this.isReported = false;
  }

  /** Lets one refresh through every few seconds, which shows when only some paths of the host fail. */
  mayRefresh(): boolean {
    if (this.trouble?.kind === 'slow') return true;
    if (performance.now() < this.nextRefreshAt) return false;
    this.nextRefreshAt = performance.now() + this.gapAfter(this.trouble?.error);
    return true;
  }

  /** @throws UPSTREAM_UNREACHABLE with the last reason, while the host is down */
  admit(request: HostRequest): void {
    this.upstream = request.upstream;
    this.neededAt = performance.now();
    this.latest = request;
    const unanswered = [...this.faults.values()].filter((fault) => fault === 'unanswered');
    if (request.isDownload || !this.trouble || unanswered.length < DOWN_AFTER_PATHS) return;
    if (this.isPaused) return; // the error of the pause says when it is asked again
    const { error } = this.trouble;
    throw new LarderError('UPSTREAM_UNREACHABLE', `${error.message}; it is asked again in a few seconds`, error);
  }

  async observe<T>(request: HostRequest, send: () => Promise<T>): Promise<T> {
    const entry = { request, startedAt: performance.now(), sentAt: performance.now() };
    this.waiting.add(entry);
    const end = (error?: unknown): void => {
      const isLatestNews = this.waiting.delete(entry); // false if the host has answered another request meanwhile
      const isLate = !request.isDownload && performance.now() - entry.startedAt >= this.timing.slowMs;
      if (hasCode(error, 'SEALED')) this.forget(); // no probe could find out when its trouble ends
      if (request.cancelled?.aborted || hasCode(error, 'SEALED', 'STORAGE')) return;
      if (hasCode(error, 'UPSTREAM_UNREACHABLE')) {
        if (!isLatestNews || (error.retryAfter && this.isPaused)) return; // a pause ends by itself
        this.noteFailure(request, error);
        if (isLate && error.isHostDown) this.noteSilence();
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

  private fail(error: LarderError): void {
    this.lastFailure = error;
    this.trouble = { kind: 'failing', error: this.withoutAddress(error) };
    if (error.retryAfter === undefined) return;
    this.nextProbeAt = performance.now() + this.gapAfter(error);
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
    if (this.isProbing || performance.now() < this.nextProbeAt || this.findPauseError(this.getsCredentials)) return;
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

  private get isPaused(): boolean {
    return this.findPauseError(false) !== undefined;
  }

  private findPauseError(hasCredentials: boolean): LarderError | undefined {
    const { all, anonymous } = this.pauses;
    const pause = [hasCredentials ? undefined : anonymous, all].find((each) => each && Date.now() < each.until);
    return pause && pauseError(this.name, pause);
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

  /** Restarts the downloads that still wait for their first byte, because they would otherwise wait for minutes. */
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
    this.noteFault(url, error.isHostDown ? 'unanswered' : 'error');
    if (error.isHostDown || this.faults.size > 1 || this.trouble) this.fail(error);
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

  private gapAfter(error: LarderError | undefined): number {
    return error?.retryAfter ? Math.min(error.retryAfter * 1_000, LONGEST_PROBE_GAP_MS) : this.timing.probeMs;
  }
}
