import type { Version } from '../address/version.ts';
import type { Fetched } from '../cache/metadata-cache.ts';
import { explain, hasCode, LarderError } from '../common/errors.ts';
import { remember } from '../common/remember.ts';
import type { Mirror } from '../kinds/mirrors.ts';
import type { Mirrored } from '../mirror/mirrored.ts';
import { findOmission, type Offer } from '../mirror/offer.ts';
import type { ListedVersion } from '../upstream/registry/version-list.ts';

/** How a client chooses a version of an address. */
export interface VersionQuery {
  readonly address: string;
  /** For messages. Queries with the same address and constraints choose alike. */
  readonly constraints: string;
  /** An opened address has the deadline of one client's request, so it is opened again for each lookup. */
  readonly open: () => Pick<Mirrored, 'versionsSince' | 'listUnstoredInOutage'>;
  readonly pick: (versions: Version[]) => Version | undefined;
  /** Whether to skip the releases that GitHub marks as prereleases. */
  readonly skipsPrereleases?: boolean;
}

/** A version that clients would choose during an outage, and why they could not download it. */
interface OutageChoice {
  readonly version: Version;
  readonly error: LarderError;
}

interface ChoiceOptions {
  readonly mirror: Pick<Mirror, 'isSealed'>;
  /** As in `PlanOptions`. */
  readonly checksOutage: boolean;
  readonly note: (text: string) => void;
}

/** A sealed mirror has no matching version. Its registry may have one. */
export class NotCachedError extends LarderError {
  constructor(wanted: string) {
    const hint = 'the mirror is sealed, so run larder unseal first, or import it';
    super('NOT_FOUND', `there is no cached ${wanted}`, { hint });
  }
}

/** Chooses versions as clients do. Fetches each list once, because a release may be newer than the cached list. */
export class VersionChoices {
  private readonly startedAt = Date.now();
  private readonly offers = new Map<string, Promise<Fetched<Offer>>>();
  private readonly choices = new Map<string, Promise<Version>>();
  private readonly unstored = new Map<string, Promise<Pick<Offer, 'versions' | 'withheld'>>>();
  private readonly outageChoices = new Map<string, Promise<OutageChoice | undefined>>();

  constructor(private readonly options: ChoiceOptions) {}

  list({ address, open }: VersionQuery): Promise<Fetched<Offer>> {
    return remember(this.offers, address, () => open().versionsSince(this.startedAt));
  }

  /** @throws INVALID_ADDRESS, NOT_FOUND, or why the only versions that fit are withheld */
  choose(query: VersionQuery): Promise<Version> {
    const { address, constraints, open, pick } = query;
    return remember(this.choices, `${address} ${constraints}`, async () => {
      pick([]); // throws when the constraints cannot be read
      const suffices = (versions: Version[]): boolean => pick(versions) !== undefined;
      const known = await this.list(query);
      const hasFit = suffices(selectVersions([...known.value.versions, ...known.value.withheld], query));
      // A stale list cannot show that a version does not exist. The second read finds it, or fails with the cause.
      const { value: offer, stale } =
        hasFit || !known.stale ? known : await open().versionsSince(this.startedAt, suffices);
      const chosen = pick(selectVersions(offer.versions, query));
      if (chosen === undefined) throw this.explainAbsence(query, offer);
      if (stale && !this.options.mirror.isSealed() && !hasCode(stale, 'NOT_FOUND') && !isExact(constraints))
        this.options.note(`${address} may have newer versions than the mirror knows: ${explain(stale)}`);
      return chosen;
    });
  }

  /**
   * Returns the unstored version that clients of an open mirror would prefer during an outage, if there is one.
   * @param stored the version that they choose at a sealed mirror
   */
  async findOutageChoice(query: VersionQuery, stored: Version): Promise<OutageChoice | undefined> {
    const { address, constraints, open, pick } = query;
    if (!this.options.checksOutage) return undefined;
    return remember(this.outageChoices, `${address} ${stored} ${constraints}`, async () => {
      const { versions, withheld } = await remember(this.unstored, address, () => open().listUnstoredInOutage());
      const version = pick([stored, ...selectVersions(versions, query)]);
      if (version === undefined || version === stored) return undefined;
      const refusal = withheld.find((each) => each.version === version)?.refusal; // a blocked module stays listed
      return { version, error: refusal ?? new LarderError('SEALED', `${address} ${version} is not stored`) };
    });
  }

  /** Says that a version does not exist only if the list is complete. */
  private explainAbsence({ address, constraints, pick }: VersionQuery, offer: Offer): LarderError {
    const refused = pick(offer.withheld.map(({ version }) => version));
    const refusal = offer.withheld.find(({ version }) => version === refused)?.refusal;
    if (refusal) return refusal;
    const wanted = `version of ${address}${constraints && ` that satisfies ${constraints}`}`;
    if (this.options.mirror.isSealed()) return new NotCachedError(wanted);
    const omission = findOmission(offer);
    if (!omission) return new LarderError('NOT_FOUND', `there is no ${wanted}`);
    return new LarderError('NOT_FOUND', `no ${wanted} is offered now`, { hint: `the list says: ${omission}` });
  }
}

function selectVersions(
  listed: readonly Pick<ListedVersion, 'version' | 'isPrerelease'>[],
  query: VersionQuery,
): Version[] {
  return listed.filter(({ isPrerelease }) => !(isPrerelease && query.skipsPrereleases)).map(({ version }) => version);
}

/** Returns whether constraints allow only one version. */
function isExact(constraints: string): boolean {
  return constraints.split(',').some((part) => /^\s*=?\s*v?\d/.test(part));
}
