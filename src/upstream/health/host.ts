import { LateError, type Trouble } from '../../cache/host-state.ts';
import { hasCode, LarderError } from '../../common/errors.ts';
import type { Logger } from '../../common/logger.ts';
import { responsiveNow } from '../../common/responsive-time.ts';
import type { Timing } from '../../common/timing.ts';
import type { Upstream } from '../upstream.ts';
import { ANONYMOUS, type Identity, isClient } from './identity.ts';

/** The longest time between two probes after a `Retry-After`, so that Larder notices a recovery within 10 s. */
const LONGEST_PROBE_GAP_MS = 8_000;
/** The time between two probes of a host that is only slow doubles up to this. Other requests show a recovery too. */
const LONGEST_SLOW_GAP_MS = 600_000;
/** A host counts as down when this many different paths in a row get no response. One broken path is not enough. */
const DOWN_AFTER_PATHS = 3;

/** The configured upstream on whose behalf requests go to a host. Metrics use its hostname as a label. */
export type AskedFor = Pick<Upstream, 'hostname'> & { readonly gitHost?: string | undefined };

/** The last failure of an upstream, also a refusal or an invalid response. `status` shows it even after a recovery. */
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
  /** A healthy host may take long to respond to a download. A download is also sent while its host is down. */
  readonly isDownload: boolean;
  /** Set if the request has timed out once, and Larder still waits for it. It is also sent while its host is down. */
  readonly isOverdue?: boolean;
  /** Returns the URL whose response is awaited. After a redirect, that is not `url`. */
  readonly currentUrl?: () => URL;
  /**
   * Sends a small request with a deadline, to find out whether the host is back. Rejects if it is not.
   * @param isPatient whether the deadline is `documentMs`, so that a very slow host can meet it
   */
  readonly probe: (isPatient: boolean) => Promise<unknown>;
  /**
   * Tells the request to drop its connection and try again, because another request to its host has timed out.
   * @param isBack whether the host responds again
   */
  readonly restart?: ((isBack: boolean) => void) | undefined;
  /** Aborts when the caller no longer wants the response. */
  readonly cancelled?: AbortSignal | undefined;
}

/**
 * | state   | begins when                                              | requests                   |
 * | ------- | -------------------------------------------------------- | -------------------------- |
 * | healthy | a response arrives within `slowMs`                       | are sent                   |
 * | slow    | a document takes more than `slowMs`, but bytes arrive    | are sent                   |
 * | quiet   | a document is awaited, and nothing arrives for `slowMs`  | are sent                   |
 * | silent  | the same for `silentMs`                                  | are sent                   |
 * | failing | a request gets no response, or two paths get an error    | are sent                   |
 * | down    | requests for `DOWN_AFTER_PATHS` paths get no response    | fail at once, if documents |
 *
 * A document is any response that is not a download. In every state but `healthy`, the host is "in trouble": Larder
 * probes it, and clients get cached responses without waiting for it.
 */
type State = 'healthy' | 'slow' | 'quiet' | 'silent' | 'failing' | 'down';

/** How a request for one path went wrong. */
type Fault = 'late' | 'error' | 'unanswered';

/** A request that has no response yet. */
interface Waiting {
  readonly request: HostRequest;
  readonly startedAt: number;
  /** Whether it has more time than a client would give it. */
  readonly isPatient: boolean;
  sentAt: number;
}

/** The mirror may have different credentials for git and for other requests to the same host. */
export type Protocol = 'git' | 'http';

/** Tracks the state of one host from the outcomes of its requests. Times are from `responsiveNow()`. */
export class Host {
  /** The upstream of the last request to this host. */
  upstream: AskedFor | undefined;
  /** By the name of the upstream. A file host may serve several. */
  readonly lastTroubles = new Map<string, LastTrouble>();
  neededAt = responsiveNow();
  /** What the log has last said about the host. */
  private reported: 'healthy' | 'late' | 'outage' = 'healthy';
  /** The state according to the finished requests. The getter `state` also considers those that still wait. */
  private lastState: State = 'healthy';
  /** The last error while the host is failing or down. It may name a private path, so only operators see it whole. */
  private failure: LarderError | undefined;
  /** The credentials that were last sent to the host. */
  private readonly credentials: Partial<Record<Protocol, Identity>> = {};
  /** The requests that were sent after the last timely response and have no response yet, the oldest first. */
  private readonly waiting = new Set<Waiting>();
  /** The last few paths that went wrong since the last timely response. */
  private readonly faults = new Map<string, Fault>();
  private lastSent: HostRequest | undefined;
  private lastSucceeded: HostRequest | undefined;
  private lastProbed: HostRequest | undefined;
  /** Whether a document or a probe has timed out since the last timely response. */
  private hasTimedOut = false;
  /** An overdue response proves that the host is slow, not down. `admit` refuses nothing until this time. */
  private mayBeSlowUntil = 0;
  /** Whether the last response took so long that the next one is likely to be overdue. */
  private isVerySlow = false;
  /** When the last part of any response has arrived. */
  private progressAt = Number.NEGATIVE_INFINITY;
  private lateResponseAt = Number.NEGATIVE_INFINITY;
  private readonly runningProbes = new Set<'brief' | 'patient'>();
  /** The number of probes since the host became slow. */
  private slowProbes = 0;
  private probedAt = Number.NEGATIVE_INFINITY;
  private nextProbeAt = 0;
  private nextRefreshAt = 0;

  /** @param findPauseOf returns the error for an identity's requests while that identity is paused at this host */
  constructor(
    readonly name: string,
    private readonly timing: Timing,
    private readonly findPauseOf: (identity: Identity) => LarderError | undefined,
  ) {}

  /** Returns why clients should not wait for the host: a pause, or else its state. Any client may see the error. */
  findTrouble(protocol: Protocol): Trouble | undefined {
    const error = this.findPause(protocol) ?? (this.failure && this.withoutAddress(this.failure));
    if (error) return { kind: 'failing', error };
    const { state } = this;
    const isLate = state === 'slow' || state === 'quiet' || state === 'silent';
    return isLate ? { kind: state, error: this.tooSlow() } : undefined;
  }

  /** Returns the error of a silent or failing host with all its details, for operators. Ignores pauses. */
  findOutage(): LarderError | undefined {
    return this.state === 'silent' ? this.tooSlow() : this.failure;
  }

  /** Remembers which credentials the mirror sends to the host, so that `findTrouble` knows which pause applies. */
  noteIdentity(upstream: AskedFor, identity: Identity): void {
    if (identity !== ANONYMOUS) this.credentials[protocolOf(upstream)] = identity;
  }

  noteProgress(): void {
    this.progressAt = responsiveNow();
  }

  /** Resets the state without logging a recovery, which stops the probes. Keeps `lastTroubles`. */
  forget(): void {
    this.becomeHealthy();
    this.reported = 'healthy';
  }

  becomeHealthy(): void {
    this.lastState = 'healthy';
    this.failure = undefined;
    this.hasTimedOut = false;
    this.isVerySlow = false;
    this.slowProbes = 0;
    this.waiting.clear();
    this.faults.clear();
  }

  /** Allows one background refresh every few seconds, so that paths that still work are kept up to date. */
  mayRefresh(): boolean {
    if (this.lastState === 'slow') return true;
    if (responsiveNow() < this.nextRefreshAt) return false;
    this.nextRefreshAt = responsiveNow() + this.gapAfter(this.failure);
    return true;
  }

  /** Records a request that is about to be sent. @throws UPSTREAM_UNREACHABLE while the host is down */
  admit(request: HostRequest): void {
    this.upstream = request.upstream;
    this.neededAt = responsiveNow();
    this.lastSent = request;
    if (request.isDownload || request.isOverdue || this.lastState !== 'down') return;
    if (!this.failure || responsiveNow() < this.mayBeSlowUntil) return;
    const error = this.withoutAddress(this.failure);
    throw new LarderError('UPSTREAM_UNREACHABLE', `${error.message}; it is asked again in a few seconds`, error);
  }

  /** Sends a request, and changes the state according to its outcome. */
  async observe<T>(request: HostRequest, send: () => Promise<T>, isPatient = request.isOverdue === true): Promise<T> {
    const entry = { request, isPatient, startedAt: responsiveNow(), sentAt: responsiveNow() };
    this.waiting.add(entry);
    try {
      const result = await send();
      if (request.isOverdue) this.mayBeSlowUntil = responsiveNow() + this.timing.documentMs;
      this.noteOutcome(entry);
      return result;
    } catch (error) {
      this.noteOutcome(entry, error);
      throw error;
    }
  }

  /** Logs each change once. Only an outage or a pause is a warning, because clients of a slow host lose nothing. */
  reportChange(logger: Pick<Logger, 'info' | 'warn'>): void {
    const error = this.findPause('git') ?? this.findPause('http') ?? this.findOutage();
    const speed = this.state === 'healthy' ? 'healthy' : 'late';
    const current = error ? 'outage' : speed;
    if (current === this.reported) return;
    this.reported = current;
    if (error) logger.warn('a host is in trouble, so known answers are served at once', { error });
    else if (speed === 'late') logger.info('a host is slow, so known answers are served at once', { host: this.name });
    else logger.info('a host is back', { host: this.name });
  }

  /**
   * Repeats the last request. While only one path is known to fail, every second probe repeats the last request that
   * succeeded instead, so that one broken path does not keep its host in trouble.
   *
   * After a timeout, two probes run side by side: brief ones notice a recovery soon, and a patient one lets a very slow
   * host come back.
   */
  probeIfDue(): void {
    if (!this.isProbeDue()) return;
    const isSlow = this.lastState === 'slow';
    const isPatient = isSlow || (this.hasTimedOut && !this.runningProbes.has('patient'));
    const kind = isPatient ? 'patient' : 'brief';
    if (this.runningProbes.has(kind)) return;
    const triesAnother = this.faults.size === 1 && this.lastProbed === this.lastSent;
    const request = (triesAnother && this.lastSucceeded) || this.lastSent;
    if (!request || this.findPause(protocolOf(request.upstream))) return;
    this.lastProbed = request;
    this.runningProbes.add(kind);
    this.slowProbes = isSlow ? this.slowProbes + 1 : 0;
    this.probedAt = responsiveNow();
    this.nextProbeAt = this.probedAt + this.timing.probeMs;
    const probe = { ...request, isDownload: false, isOverdue: false, cancelled: undefined, restart: undefined };
    this.observe(probe, () => request.probe(isPatient), isPatient)
      .catch(() => {}) // `observe` has recorded the failure
      .finally(() => this.runningProbes.delete(kind));
  }

  private isProbeDue(): boolean {
    const now = responsiveNow();
    const { suspectMs, probeMs } = this.timing;
    if (now < this.nextProbeAt) return false;
    const suspects = [...this.waiting].filter(({ startedAt }) => now - startedAt >= suspectMs);
    if (this.lastState !== 'slow') return this.state !== 'healthy' || suspects.length > 0;
    if (suspects.some(({ request, startedAt }) => request.isDownload && startedAt > this.probedAt)) return true;
    return now - this.probedAt >= Math.min(probeMs * 2 ** this.slowProbes, LONGEST_SLOW_GAP_MS);
  }

  private get state(): State {
    if (this.lastState !== 'healthy') return this.lastState;
    const { slowMs, silentMs } = this.timing;
    const oldest = this.findOldestDocument();
    if (!oldest || responsiveNow() - oldest.startedAt < slowMs) return 'healthy';
    const quietMs = responsiveNow() - Math.max(oldest.startedAt, this.progressAt);
    if (quietMs < slowMs) return 'slow';
    return quietMs < silentMs ? 'quiet' : 'silent';
  }

  /** Whether a request has timed out although its host still responds. */
  private isOnlySlow({ startedAt, isPatient }: Waiting, { connection, isHostDown, answer }: LarderError): boolean {
    const isTimeout = connection ? connection.isTimeout : isHostDown && !answer; // git reports no details
    if (!isTimeout || this.failure) return false;
    if (this.lateResponseAt > startedAt) return true;
    if (isPatient) return false; // a host that sends bytes and never completes a response is of no use
    return this.isVerySlow || this.progressAt > Math.max(startedAt, responsiveNow() - this.timing.silentMs);
  }

  /**
   * Returns the pause that stops the mirror's own requests: that of its credentials, or the anonymous one if it has
   * none. The pause of a client's token stops only that client, so it does not count.
   */
  private findPause(protocol: Protocol): LarderError | undefined {
    const identity = this.credentials[protocol] ?? this.credentials.http ?? ANONYMOUS;
    return isClient(identity) ? undefined : this.findPauseOf(identity);
  }

  /** Only UPSTREAM_UNREACHABLE is a failure of the host. An error such as NOT_FOUND is a response. */
  private noteOutcome(entry: Waiting, error?: unknown): void {
    const { request, startedAt } = entry;
    const isOutdated = !this.waiting.delete(entry); // the host has responded to another request in time since
    if (hasCode(error, 'SEALED')) this.forget(); // a sealed mirror sends no probes, so it would see no recovery
    if (request.cancelled?.aborted || hasCode(error, 'SEALED', 'STORAGE')) return;

    const tookMs = responsiveNow() - startedAt;
    const isLate = !request.isDownload && (request.isOverdue || tookMs >= this.timing.slowMs);
    if (!hasCode(error, 'UPSTREAM_UNREACHABLE')) {
      if (!isLate) this.noteTimelyResponse(request);
      else if (!isOutdated) this.noteLateResponse(request, tookMs);
      return;
    }

    if (isOutdated || error.limited) return; // a rate limit is about one identity, not about the host
    if (isLate && this.isOnlySlow(entry, error)) {
      this.becomeSlow(request);
      return;
    }
    this.noteFailure(request, error);
    if (isLate && error.isHostDown) this.noteTimeout();
  }

  private noteTimelyResponse(request: HostRequest): void {
    if (this.hasTimedOut) for (const entry of this.waiting) entry.request.restart?.(true);
    this.lastSucceeded = request;
    this.becomeHealthy();
  }

  /** Restarts the downloads that still wait for their first byte, because they would otherwise wait for minutes. */
  private noteTimeout(): void {
    this.hasTimedOut = true;
    for (const entry of this.waiting) {
      if (responsiveNow() - entry.sentAt < this.timing.suspectMs) continue;
      entry.sentAt = responsiveNow();
      entry.request.restart?.(false);
    }
  }

  private noteLateResponse(request: HostRequest, tookMs: number): void {
    this.lateResponseAt = responsiveNow();
    this.isVerySlow = request.isOverdue || tookMs >= this.timing.silentMs;
    this.becomeSlow(request);
  }

  private becomeSlow({ url }: HostRequest): void {
    if (this.failure) this.faults.clear();
    this.noteFault(url, 'late');
    this.lastState = 'slow';
    this.failure = undefined;
  }

  /** A response such as 500 may concern a single provider, so it counts for the host only when a second path gets it. */
  private noteFailure({ url }: HostRequest, error: LarderError): void {
    // A 429 or a `Retry-After` never counts towards `down`, because the host may still serve other requests.
    const isToldToWait = error.retryAfter !== undefined || error.answer?.status === 429;
    this.noteFault(url, error.isHostDown && !isToldToWait ? 'unanswered' : 'error');
    if (!error.isHostDown && this.faults.size === 1 && this.lastState === 'healthy') return;
    const unanswered = [...this.faults.values()].filter((fault) => fault === 'unanswered');
    this.lastState = unanswered.length < DOWN_AFTER_PATHS ? 'failing' : 'down';
    this.failure = error;
    if (error.retryAfter === undefined) return;
    this.nextProbeAt = responsiveNow() + this.gapAfter(error);
    this.nextRefreshAt = this.nextProbeAt;
  }

  private noteFault({ pathname }: URL, fault: Fault): void {
    this.faults.delete(pathname);
    this.faults.set(pathname, fault);
    const [oldest = ''] = this.faults.keys();
    if (this.faults.size > DOWN_AFTER_PATHS) this.faults.delete(oldest);
  }

  private findOldestDocument(): Waiting | undefined {
    for (const entry of this.waiting) if (!entry.request.isDownload) return entry;
  }

  /** Removes the requested path from an error. All clients of the host get this error, and the path may be private. */
  private withoutAddress(error: LarderError): LarderError {
    if (error.connection) return error; // it names only the host
    const said = error.answer ? `answered ${error.answer.status} to another request` : 'has failed another request';
    return new LarderError(error.code, `${this.name} ${said}`, error);
  }

  private tooSlow(): LarderError {
    const host = this.findOldestDocument()?.request.currentUrl?.().host ?? this.name;
    const { slowMs, silentMs } = this.timing;
    if (this.state === 'silent') return new LateError(`${host} has sent nothing for at least ${silentMs / 1_000} s`);
    return new LateError(`${host} takes more than ${slowMs / 1_000} s to answer`);
  }

  private gapAfter(error: LarderError | undefined): number {
    return error?.retryAfter ? Math.min(error.retryAfter * 1_000, LONGEST_PROBE_GAP_MS) : this.timing.probeMs;
  }
}

export function protocolOf({ gitHost }: AskedFor): Protocol {
  return gitHost ? 'git' : 'http';
}
