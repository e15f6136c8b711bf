import { LRUCache } from 'lru-cache';
import { unlessLate, within } from '../async.ts';
import { hasCode, LarderError } from '../errors.ts';
import type { Metrics } from '../metrics.ts';
import { upTo } from '../remember.ts';
import type { Documents } from '../storage/documents.ts';
import type { Validity } from './validity.ts';

/** How often a client that waits for a host learns whether the host has turned out to be in trouble. */
const LOOK_EVERY_MS = 50;
/** How long a client waits to learn whether another replica has a newer answer. The disk or Redis may stall. */
const REREAD_MS = 100;

/** What an upstream said, and when. */
export interface Answer<T> {
  readonly value: T;
  /** Milliseconds since the epoch. */
  readonly fetchedAt: number;
  /** Why the upstream could not confirm an answer that is no longer fresh. */
  readonly stale?: LarderError;
  /** Set when `refresh` has found news. Such an answer is not fresh: the first client has it confirmed. */
  readonly isUnconfirmed?: true;
}

export interface Trouble {
  /** `slow`: it answers, but late. `silent`: an answer is overdue. `failing`: requests have failed. */
  readonly kind: 'slow' | 'silent' | 'failing';
  readonly error: LarderError;
}

/** How the hosts are that an answer comes from. */
export interface HostState {
  findTrouble(): Trouble | undefined;
  /** Whether a request that nobody waits for may be sent now. For a host in trouble, that is true only now and then. */
  mayRefresh(): boolean;
}

/**
 * Asks the upstream. A result that is made from an earlier answer has `asOf`, the time of that answer, and counts as so old.
 * @param earlier its last answer, for a conditional request
 */
type Load<T> = (earlier: T | undefined) => Promise<T>;

interface ReadOptions<T> {
  startedAt?: number;
  validity?: Validity;
  isComplete?: (value: T) => boolean;
  isDoubtful?: (value: T) => boolean;
  isCurrent?: (value: T) => boolean;
  findStored?: () => Promise<T | undefined>;
  hosts?: HostState;
}

interface Loading<T> {
  readonly answer: Promise<Answer<T>>;
  /** By `performance.now()`: whoever comes later does not wait for `patienceMs` again. */
  readonly since: number;
}

/**
 * Caches answers of upstreams that may change. Serves a fresh answer from the cache, and asks for an old one again,
 * once for all who wait. Serves the old answer when the upstream is slow, unreachable or does not answer in its
 * protocol, and does so at once when its host is known to be in trouble.
 */
export class MetadataCache {
  private readonly loading = new Map<string, Loading<unknown>>();
  /** When the answer that was last read for a key had been fetched. */
  private readonly latest = new LRUCache<string, number>(upTo(10_000));
  /** What upstreams do not have. Only in memory, because clients can ask for any name. */
  private readonly absent: LRUCache<string, LarderError>;
  /** The `fetchedAt` of each cached answer that its upstream has since replaced by "not found". It is no stand-in. */
  private readonly withdrawn = new LRUCache<string, number>(upTo(10_000));

  constructor(
    private readonly documents: Pick<Documents, 'get' | 'set'>,
    private readonly options: {
      deadlineMs: number;
      /** How long an upstream may take when something else can stand in for its answer. */
      patienceMs: number;
      absentMs: number;
      keepMs: number;
      /** How old an answer may be that lacks what a client wants. */
      incompleteMs: number;
    },
    private readonly metrics: Metrics,
  ) {
    this.absent = new LRUCache({ ...upTo(10_000), ttl: Math.max(1, options.absentMs) }); // 0 means no limit
  }

  /**
   * Returns an answer within `deadlineMs`. A load that takes longer goes on, and its answer is cached.
   * @param startedAt when the client asked, by `performance.now()`, if this is not the first answer that it waits for
   * @param key what is asked and the address, such as `versions registry.example.com/acme/widget`; details may follow
   * @param freshMs how long an answer is served without asking again, in milliseconds
   * @param isComplete tells whether an answer has what the client wants; if not, it is soon asked for again
   * @param isDoubtful tells whether an answer may be a passing fault; it is soon asked for again, too, but may stand in
   * @param isCurrent turns false when an answer is known to have changed; it then only stands in, however young it is
   * @param findStored finds what stands in when there is no old answer
   * @param hosts while they are in trouble, nobody waits for them who can have something else
   * @param validity ends when the answer is no longer fresh, or is replaced
   * @throws what `load` throws, unless something can stand in
   */
  async read<T>(key: string, freshMs: number, load: Load<T>, options: ReadOptions<T> = {}): Promise<Answer<T>> {
    const answer = await this.choose(key, freshMs, load, options);
    const { value, fetchedAt, stale } = answer;
    if (stale?.code === 'SEALED') return answer; // nothing replaces it until the seal is lifted
    this.latest.set(key, fetchedAt);
    options.validity?.until(stale ? 0 : fetchedAt + this.maxAgeOf(value, freshMs, options));
    options.validity?.while(() => this.latest.get(key) === fetchedAt && options.isCurrent?.(value) !== false);
    return answer;
  }

  /** Lets upstreams be asked again for all that they did not have. */
  forgetAbsent(): void {
    this.absent.clear();
  }

  /** Returns a cached answer, however old it is. Asks no upstream. */
  async findCached<T>(key: string): Promise<T | undefined> {
    return (await this.documents.get<Answer<T>>(key))?.value;
  }

  /** Returns when any replica has last fetched an answer, in milliseconds since the epoch; 0 when there is none. */
  async findFetchedAt(key: string): Promise<number> {
    return (await this.documents.get<Answer<unknown>>(key, 0))?.fetchedAt ?? 0;
  }

  /**
   * Asks the upstream again, although no client has.
   * @param hasNews tells whether the new answer could send clients to something that only the upstream has
   * @throws what `load` throws
   */
  async refresh<T>(key: string, load: Load<T>, hasNews: (earlier: T, later: T) => boolean): Promise<void> {
    const known = await this.documents.get<Answer<T>>(key);
    const isUnconfirmed = (value: T): boolean => !known || known.isUnconfirmed || hasNews(known.value, value);
    await this.load(key, known, load, isUnconfirmed).answer;
  }

  private async choose<T>(key: string, freshMs: number, load: Load<T>, options: ReadOptions<T>): Promise<Answer<T>> {
    const { startedAt = performance.now(), isComplete = () => true, findStored, hosts } = options;
    const isFresh = ({ value, fetchedAt, isUnconfirmed }: Answer<T>): boolean => {
      if (options.isCurrent?.(value) === false) return false;
      const maxAgeMs = this.maxAgeOf(value, freshMs, options);
      return !isUnconfirmed && Math.abs(Date.now() - fetchedAt) < maxAgeMs; // the clock may have been ahead
    };
    const remembered = await this.documents.get<Answer<T>>(key);
    const mayBeRenewed = remembered && freshMs > 0 && !isFresh(remembered); // by another replica
    const reread = mayBeRenewed ? await unlessLate(REREAD_MS, this.documents.get<Answer<T>>(key, 0)) : undefined;
    const known = reread ?? remembered;
    const isHit = known && isFresh(known);
    this.metrics.cacheLookups.inc({ cache: 'metadata', result: isHit ? 'hit' : 'miss' });
    if (isHit) return known;

    const begin = (): Loading<T> => this.load(key, known, load);
    const findStandIn = async (stale: LarderError): Promise<Answer<T> | undefined> => {
      const isTrouble = !hasCode(stale, 'NOT_FOUND', 'NOT_ALLOWED', 'BLOCKED', 'INTEGRITY');
      const isWithdrawn = this.withdrawn.get(key) === known?.fetchedAt;
      if (known && isComplete(known.value) && isTrouble && !isWithdrawn) return { ...known, stale };
      const value = await findStored?.();
      return value !== undefined && isComplete(value) ? { value, fetchedAt: 0, stale } : undefined;
    };
    const trouble = hosts?.findTrouble();
    const atOnce = trouble && (await findStandIn(trouble.error));
    if (atOnce) {
      if (!this.loading.has(key) && hosts?.mayRefresh()) begin().answer.catch(() => {});
      return atOnce;
    }
    const loading = begin();
    const [, address] = key.split(' ');
    const tooLate = (): LarderError => {
      const which = hosts?.findTrouble()?.error.message;
      const said = `the registry takes too long to answer for ${address}${which ? ` (${which})` : ''}`;
      return new LarderError('UPSTREAM_UNREACHABLE', said);
    };
    try {
      return await this.waitPatiently(loading, hosts, tooLate);
    } catch (error) {
      const standIn = await findStandIn(error as LarderError);
      return standIn ?? within(startedAt + this.options.deadlineMs - performance.now(), loading.answer, tooLate);
    }
  }

  private maxAgeOf<T>(value: T, freshMs: number, { isComplete, isDoubtful }: ReadOptions<T>): number {
    const isSound = isComplete?.(value) !== false && !isDoubtful?.(value);
    return isSound ? freshMs : Math.min(freshMs, this.options.incompleteMs);
  }

  /** Waits for an answer for as long as a client would that can have something else. */
  private async waitPatiently<T>(
    { answer, since }: Loading<T>,
    hosts: HostState | undefined,
    tooLate: () => LarderError,
  ): Promise<Answer<T>> {
    for (;;) {
      const leftMs = since + this.options.patienceMs - performance.now();
      const arrived = await unlessLate(Math.min(leftMs, LOOK_EVERY_MS), answer);
      if (arrived) return arrived;
      const trouble = hosts?.findTrouble();
      if (trouble || leftMs <= LOOK_EVERY_MS) throw trouble?.error ?? tooLate();
    }
  }

  private load<T>(
    key: string,
    known: Answer<T> | undefined,
    load: Load<T>,
    isUnconfirmed?: (value: T) => boolean,
  ): Loading<T> {
    const present = this.loading.get(key) as Loading<T> | undefined;
    if (present) return present;
    const answer = this.fetch(key, known, load, isUnconfirmed).finally(() => this.loading.delete(key));
    const loading = { answer, since: performance.now() };
    this.loading.set(key, loading);
    return loading;
  }

  private async fetch<T>(
    key: string,
    known: Answer<T> | undefined,
    load: Load<T>,
    isUnconfirmed?: (value: T) => boolean,
  ): Promise<Answer<T>> {
    const absent = this.absent.get(key);
    if (absent) throw absent;
    try {
      const askedAt = Date.now();
      const value = await load(known?.value);
      const answer = { fetchedAt: (value as { asOf?: number } | undefined)?.asOf ?? askedAt, value };
      const kept = isUnconfirmed?.(answer.value) ? { ...answer, isUnconfirmed: true } : answer;
      void this.documents.set(key, kept, this.options.keepMs); // clients need not wait for the disk
      return answer;
    } catch (error) {
      if (!hasCode(error, 'NOT_FOUND') || error.isDerived) throw error;
      this.absent.set(key, error);
      if (known) this.withdrawn.set(key, known.fetchedAt);
      throw error;
    }
  }
}
