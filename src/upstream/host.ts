import type { Trouble } from '../cache/metadata-cache.ts';
import { hasCode, LarderError } from '../errors.ts';
import type { Logger } from '../logger.ts';
import type { Timing } from '../timing.ts';
import { ANONYMOUS, type Identity, isClient } from './identity.ts';
import type { Upstream } from './upstream.ts';

/** The longest time between two probes of a host that has sent `Retry-After`, so that recovery takes 10 s at most. */
const LONGEST_PROBE_GAP_MS = 8_000;
/** A host is down when so many different requests in a row got no response. A single path may fail by itself. */
const DOWN_AFTER_PATHS = 3;

/** The configured upstream that a host is asked for. Its hostname is a label of metrics. */
export type AskedFor = Pick<Upstream, 'hostname'> & { readonly gitHost?: string | undefined };

/** The last failure of an upstream. It stays after a recovery, and may be a refusal or an invalid response. */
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
  /** Set while a request that has timed out is still waited for. It also goes on while its host is down. */
  readonly isOverdue?: boolean;
  /** Sends a small request with a deadline, to find out whether the host is back. Throws as the request does. */
  readonly probe: () => Promise<unknown>;
  /**
   * Asks a request to give up its connection and to try again, because its host has left another request unanswered.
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
 * | silent  | a request for a document has waited for `slowMs`         | are sent                   |
 * | slow    | a document arrives after more than `slowMs`              | are sent                   |
 * | failing | a request gets no response, or two paths get an error    | are sent                   |
 * | down    | requests for `DOWN_AFTER_PATHS` paths get no response    | fail at once, if documents |
 *
 * In every state but `healthy`, the host is probed, and clients get cached responses without waiting for it.
 */
type State =
  | { readonly name: 'healthy' | 'silent' | 'slow' }
  | {
      readonly name: 'failing' | 'down';
      /** Of the request that has failed last. It may name a private address, so it is for operators. */
      readonly error: LarderError;
      /** The same without the address, for all clients. */
      readonly publicError: LarderError;
    };

/** How a request for one path went wrong. */
type Fault = 'late' | 'error' | 'unanswered';

/** The mirror may have different credentials for git and for other requests to the same host. */
export type Protocol = 'git' | 'http';

/** What `HostHealth` knows about one host. Times are by `performance.now()`. */
export class Host {
  /** The upstream that the host was last asked for. */
  upstream: AskedFor | undefined;
  /** By the name of the upstream. A file host may serve several. */
  readonly lastTroubles = new Map<string, LastTrouble>();
  neededAt = performance.now();
  /** Whether its current trouble has been logged. */
  private isReported = false;
  /** The state that finished requests have shown. `state` adds what the waiting requests show. */
  private lastState: State = { name: 'healthy' };
  /** The credentials that were last sent to the host. */
  private readonly credentials: Partial<Record<Protocol, Identity>> = {};
  /** The requests that began after the last prompt response and still wait, the oldest first. */
  private readonly waiting = new Set<{ readonly request: HostRequest; readonly startedAt: number; sentAt: number }>();
  /** The last few paths that went wrong since the last prompt response. */
  private readonly faults = new Map<string, Fault>();
  private lastSent: HostRequest | undefined;
  private lastSucceeded: HostRequest | undefined;
  private lastProbed: HostRequest | undefined;
  /** Whether a document or a probe has timed out since the last prompt response. */
  private hasTimedOut = false;
  /** A host that has just sent an overdue document may take as long for the next ones, so until then it is not down. */
  private mayBeSlowUntil = 0;
  private isProbing = false;
  private nextProbeAt = 0;
  private nextRefreshAt = 0;

  /** @param findPauseOf returns the error for requests of an identity, while the host has paused it */
  constructor(
    readonly name: string,
    private readonly timing: Timing,
    private readonly findPauseOf: (identity: Identity) => LarderError | undefined,
  ) {}

  /** Returns why a client should not wait for the host: a pause, or else its state. */
  findTrouble(protocol: Protocol): Trouble | undefined {
    const paused = this.findPause(protocol);
    if (paused) return { kind: 'failing', error: paused };
    const { state } = this;
    if ('error' in state) return { kind: 'failing', error: state.publicError };
    return state.name === 'healthy' ? undefined : { kind: state.name, error: this.tooSlow() };
  }

  /** Returns the error of the current state with all its details, for operators. A pause is no state. */
  findStateError(): LarderError | undefined {
    const { state } = this;
    if ('error' in state) return state.error;
    return state.name === 'healthy' ? undefined : this.tooSlow();
  }

  /** Notes which credentials the mirror uses at the host, and so which pause holds up its work. */
  noteIdentity(upstream: AskedFor, identity: Identity): void {
    if (identity !== ANONYMOUS) this.credentials[protocolOf(upstream)] = identity;
  }

  /** Ends the probes of a host that nobody needs. Its last failures stay. */
  forget(): void {
    this.becomeHealthy();
    this.isReported = false;
  }

  becomeHealthy(): void {
    this.lastState = { name: 'healthy' };
    this.hasTimedOut = false;
    this.waiting.clear();
    this.faults.clear();
  }

  /** Lets one refresh through every few seconds, which shows when only some paths of the host fail. */
  mayRefresh(): boolean {
    const { lastState } = this;
    if (lastState.name === 'slow') return true;
    if (performance.now() < this.nextRefreshAt) return false;
    this.nextRefreshAt = performance.now() + this.gapAfter('error' in lastState ? lastState.error : undefined);
    return true;
  }

  /** @throws UPSTREAM_UNREACHABLE with the last reason, while the host is down */
  admit(request: HostRequest): void {
    this.upstream = request.upstream;
    this.neededAt = performance.now();
    this.lastSent = request;
    if (request.isDownload || request.isOverdue || this.lastState.name !== 'down') return;
    if (performance.now() < this.mayBeSlowUntil) return;
    const error = this.lastState.publicError;
    throw new LarderError('UPSTREAM_UNREACHABLE', `${error.message}; it is asked again in a few seconds`, error);
  }

  /** Sends a request, and changes the state according to its outcome. */
  async observe<T>(request: HostRequest, send: () => Promise<T>): Promise<T> {
    const entry = { request, startedAt: performance.now(), sentAt: performance.now() };
    this.waiting.add(entry);
    const end = (error?: unknown): void => {
      const isLatestNews = this.waiting.delete(entry); // false if the host has responded to another request meanwhile
      const isLate = !request.isDownload && performance.now() - entry.startedAt >= this.timing.slowMs;
      if (hasCode(error, 'SEALED')) this.forget(); // no probe could find out when its trouble ends
      if (request.cancelled?.aborted || hasCode(error, 'SEALED', 'STORAGE')) return;
      if (hasCode(error, 'UPSTREAM_UNREACHABLE')) {
        if (!isLatestNews || error.limited) return; // a rate limit is about one identity, not about the host
        this.noteFailure(request, error);
        if (isLate && error.isHostDown) this.noteTimeout();
      } else if (!isLate) this.notePromptResponse(request);
      else if (isLatestNews) this.noteLateResponse(request);
    };
    try {
      const result = await send();
      if (request.isOverdue) this.mayBeSlowUntil = performance.now() + this.timing.documentMs;
      end();
      return result;
    } catch (error) {
      end(error);
      throw error;
    }
  }

  reportChange(logger: Pick<Logger, 'info' | 'warn'>): void {
    const error = this.findPause('git') ?? this.findPause('http') ?? this.findStateError();
    if (error && !this.isReported) logger.warn('a host is in trouble, so known answers are served at once', { error });
    if (!error && this.isReported) logger.info('a host is back', { host: this.name });
    this.isReported = error !== undefined;
  }

  /**
   * Repeats the last request. While only one path is known to fail, every second probe repeats the last request that
   * succeeded instead, so that one broken path does not keep its host in trouble.
   */
  probeIfDue(): void {
    if (this.isProbing || performance.now() < this.nextProbeAt) return;
    if (this.state.name === 'healthy' && !this.hasWaitedFor(this.timing.suspectMs, () => true)) return;
    const triesAnother = this.faults.size === 1 && this.lastProbed === this.lastSent;
    const request = (triesAnother && this.lastSucceeded) || this.lastSent;
    if (!request || this.findPause(protocolOf(request.upstream))) return;
    this.lastProbed = request;
    this.isProbing = true;
    this.nextProbeAt = performance.now() + this.timing.probeMs;
    this.observe({ ...request, isDownload: false, cancelled: undefined, restart: undefined }, request.probe)
      .catch(() => {}) // `observe` has noted it
      .finally(() => {
        this.isProbing = false;
      });
  }

  private get state(): State {
    if (this.lastState.name !== 'healthy') return this.lastState;
    return this.hasWaitedFor(this.timing.slowMs, (request) => !request.isDownload)
      ? { name: 'silent' }
      : this.lastState;
  }

  /**
   * Returns the pause that holds up the mirror's own work: that of its credentials, or the anonymous one if it has none.
   * The pause of a client's token holds up only that client.
   */
  private findPause(protocol: Protocol): LarderError | undefined {
    const identity = this.credentials[protocol] ?? this.credentials.http ?? ANONYMOUS;
    return isClient(identity) ? undefined : this.findPauseOf(identity);
  }

  private notePromptResponse(request: HostRequest): void {
    if (this.hasTimedOut) for (const entry of this.waiting) entry.request.restart?.(true);
    this.lastSucceeded = request;
    this.becomeHealthy();
  }

  /** Restarts the downloads that still wait for their first byte, because they would otherwise wait for minutes. */
  private noteTimeout(): void {
    this.hasTimedOut = true;
    for (const entry of this.waiting) {
      if (performance.now() - entry.sentAt < this.timing.suspectMs) continue;
      entry.sentAt = performance.now();
      entry.request.restart?.(false);
    }
  }

  private noteLateResponse({ url }: HostRequest): void {
    if ('error' in this.lastState) this.faults.clear();
    this.noteFault(url, 'late');
    this.lastState = { name: 'slow' };
  }

  /** A response such as 500 may concern a single provider, so it counts for the host only when a second path gets it. */
  private noteFailure({ url }: HostRequest, error: LarderError): void {
    // A host that tells one request to come back later may well serve another, so this never makes it down.
    const isToldToWait = error.retryAfter !== undefined || error.answer?.status === 429;
    this.noteFault(url, error.isHostDown && !isToldToWait ? 'unanswered' : 'error');
    if (!error.isHostDown && this.faults.size === 1 && this.lastState.name === 'healthy') return;
    const unanswered = [...this.faults.values()].filter((fault) => fault === 'unanswered');
    const name = unanswered.length < DOWN_AFTER_PATHS ? 'failing' : 'down';
    this.lastState = { name, error, publicError: this.withoutAddress(error) };
    if (error.retryAfter === undefined) return;
    this.nextProbeAt = performance.now() + this.gapAfter(error);
    this.nextRefreshAt = this.nextProbeAt;
  }

  private noteFault({ pathname }: URL, fault: Fault): void {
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

export function protocolOf({ gitHost }: AskedFor): Protocol {
  return gitHost ? 'git' : 'http';
}
