import type { Version } from '../address/version.ts';
import type { Fetched, MetadataCache } from '../cache/metadata-cache.ts';
import type { Validity } from '../cache/validity.ts';
import { explain, hasCode } from '../common/errors.ts';
import type { Logger } from '../common/logger.ts';
import type { Timing } from '../common/timing.ts';
import type { Config } from '../settings/schema.ts';
import type { DateSource } from './origin.ts';

/** The known publication dates of the versions of an address. Cached as JSON. */
export interface Publication {
  /** False when the origin has no dates for any address. */
  readonly hasDates: boolean;
  /** In milliseconds since the epoch. Null for a version that was looked up and has no date. */
  readonly dates: Readonly<Record<Version, number | null>>;
  /** Why the last lookup has failed. */
  readonly problem?: string | undefined;
}

export interface DateParts {
  readonly freshness: Config['freshness'];
  readonly timing: Timing;
  readonly logger: Logger;
}

/** The address whose dates a request needs. */
export interface DatedAddress {
  readonly address: string;
  readonly source: DateSource | undefined;
  /** True if no cooldown depends on the dates. Nobody has to act when their lookup fails. */
  readonly isOptional: boolean;
  readonly metadata: MetadataCache;
  /** The validity of the request's response. It ends when the next lookup of missing dates is due. */
  readonly validity: Validity;
}

interface DatesQuery {
  /** The versions whose dates are needed. */
  readonly wanted: readonly Version[];
  /** When the client's request began, by `performance.now()`. */
  readonly startedAt?: number;
  /** Whether some versions can be offered without dates. If so, the client waits only briefly for the first lookup. */
  readonly canDoWithout: boolean;
}

/**
 * Returns publication dates. Known dates never expire. A version that was never looked up is looked up now. One that
 * had no date is looked up again later. The client waits for that only if the last lookup failed and it needs dates.
 * Never rejects: a failure is returned in `problem`.
 */
export async function readDates(
  parts: DateParts,
  { address, source, isOptional, metadata, validity }: DatedAddress,
  { wanted, startedAt = performance.now(), canDoWithout }: DatesQuery,
): Promise<Publication> {
  if (!source) return { hasDates: false, dates: {} };
  const unknown = (problem: string): Publication => ({ hasDates: true, dates: {}, problem });
  const read = (freshMs: number, earlier?: Publication): Promise<Fetched<Publication>> =>
    metadata
      .read(`dates ${address}`, freshMs, () => lookUp(parts, { address, isOptional }, source, wanted, earlier), {
        startedAt,
        findStored: async () => (canDoWithout ? unknown('the registry takes too long to answer') : undefined),
      })
      .catch((error) => ({ value: unknown(explain(error)), fetchedAt: 0 }));

  const first = await read(Number.POSITIVE_INFINITY);
  const { value: known, fetchedAt } = first;
  const lacksDates = ({ dates }: Publication): boolean => wanted.some((version) => !dates[version]);
  if (!lacksDates(known)) return known;

  const retryMs = known.problem
    ? Math.min(parts.freshness.versions, parts.timing.incompleteMs)
    : parts.freshness.versions;
  // A request does not repeat a lookup that it has already waited for.
  const hasWaited = fetchedAt === 0 || Date.now() - fetchedAt <= performance.now() - startedAt;
  const isNew = wanted.some((version) => known.dates[version] === undefined);
  const isDue = !hasWaited && (isNew || Date.now() - fetchedAt >= retryMs);
  const again = isDue ? read(0, known) : first;
  const mustWait = isNew || (known.problem !== undefined && !canDoWithout);
  const result = mustWait ? await again : first;
  if (lacksDates(result.value)) validity.until(result.fetchedAt + retryMs);
  return result.value;
}

/** Fetches the dates. A failure is returned as a value, so that it is cached and the next client does not wait. */
async function lookUp(
  parts: DateParts,
  { address, isOptional }: Pick<DatedAddress, 'address' | 'isOptional'>,
  source: DateSource,
  wanted: readonly Version[],
  earlier: Publication | undefined,
): Promise<Publication> {
  const dates = { ...Object.fromEntries(wanted.map((version) => [version, null])), ...earlier?.dates };
  try {
    const found = await source.fetch({ isOptional });
    return { hasDates: found !== undefined, dates: { ...dates, ...found } };
  } catch (error) {
    if (hasCode(error, 'SEALED')) throw error;
    if (hasCode(error, 'NOT_FOUND')) return { hasDates: true, dates }; // the dates lag behind the list of versions
    parts.logger[isOptional ? 'debug' : 'warn']('the dates of publication could not be read', { address, error });
    return { hasDates: earlier?.hasDates ?? true, dates, problem: explain(error) };
  }
}
