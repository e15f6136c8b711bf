import type { KindName, Subject } from '../address/pattern.ts';
import { compareVersions, type Version } from '../address/version.ts';
import { explain, hasCode, LarderError } from '../errors.ts';
import type { Details } from '../kinds/index.ts';
import type { AnyMirrored, Mirrors } from '../kinds/mirrors.ts';
import type { Offer } from '../mirror/offer.ts';
import { describeWithheld } from '../mirror/withheld.ts';
import { type Paged, type Paging, pageOf } from '../paging.ts';
import { type Client, OPERATOR } from '../policy/client.ts';
import type { Policy } from '../policy/policy.ts';
import type { InventoryEntry } from './inventory.ts';
import { type Found, type SearchQuery, search } from './search.ts';

export interface VersionRow {
  readonly version: Version;
  readonly stored?: Pick<InventoryEntry, 'platforms' | 'bytes' | 'pinned'> | undefined;
  /** Why clients do not get it. */
  readonly withheld?: { readonly isBlocked: boolean; readonly reason: string } | undefined;
}

/** The versions of an address, the newest first. */
export interface Versions extends Paged<VersionRow> {
  readonly kind: KindName;
  readonly address: string;
  /** The version that was asked for, on whichever page it is. By default the newest release that is stored. */
  readonly selected?: VersionRow | undefined;
  /** Why the list may be incomplete. */
  readonly warnings: readonly string[];
}

interface VersionsQuery extends Paging {
  readonly address: string;
  readonly version?: Version | undefined;
  /** Leaves out what is not stored. */
  readonly stored: boolean;
}

/** Describes what is mirrored for the web UI, to each person within their addresses. It fetches no artifact. */
export class Browse {
  constructor(
    private readonly mirrors: Mirrors,
    private readonly policy: Policy,
    private readonly listStored: (only?: Subject) => Promise<readonly InventoryEntry[]>,
  ) {}

  async search(client: Client, query: SearchQuery): Promise<Paged<Found>> {
    return search(await this.listStored(), (subject) => this.isVisible(client, subject), query);
  }

  /** @throws INVALID_ADDRESS, NOT_FOUND, a refusal of the policy */
  async versions(client: Client, query: VersionsQuery): Promise<Versions> {
    const subject = this.mirrors.identify(query.address);
    const stored = await this.listStored(subject);
    const offer = await this.readOffer(client, subject).catch((error): Offer => {
      // What the search has shown keeps its page when it is blocked as a whole or gone from its registry.
      if (stored.length === 0 || !this.isVisible(client, subject) || !(error instanceof LarderError)) throw error;
      const withheld = stored.flatMap(({ version }) => {
        const refusal = this.policy.refusal(OPERATOR, { ...subject, version });
        return refusal ? { version, refusal } : [];
      });
      return { versions: [], withheld, warnings: [explain(error)] };
    });

    const rows = toRows(offer, stored);
    const selected = query.version ? rows.find(({ version }) => version === query.version) : chooseDefault(rows);
    const shown = query.stored ? rows.filter((row) => row.stored) : rows;
    return { ...subject, ...pageOf(shown, query), selected, warnings: offer.warnings };
  }

  /** @throws INVALID_ADDRESS, NOT_FOUND, a refusal of the policy */
  async release(client: Client, address: string, version: Version): Promise<Details> {
    return (await this.open(client, this.mirrors.identify(address))).describe(version);
  }

  /** Operators see all that is stored. Where a registry decides by the client's token, others find nothing by searching. */
  private isVisible(client: Client, subject: Subject): boolean {
    if (client.isAdmin) return true;
    const refusal = this.policy.refusal(client, subject);
    if (refusal && !hasCode(refusal, 'BLOCKED')) return false;
    return !this.policy.forwardsToken(subject);
  }

  private async open(client: Client, subject: Subject): Promise<AnyMirrored> {
    const mirrored = this.mirrors.for(client).open(subject);
    await mirrored.confirmAccess();
    return mirrored;
  }

  private async readOffer(client: Client, subject: Subject): Promise<Offer> {
    const { value, stale } = await (await this.open(client, subject)).versions();
    const shownByRows = describeWithheld(value.withheld);
    const warnings = value.warnings.filter((warning) => !shownByRows.includes(warning));
    if (stale && stale.code !== 'SEALED') warnings.push(`This list may be out of date: ${stale.message}`);
    return { ...value, warnings };
  }
}

function toRows({ versions, withheld }: Offer, stored: readonly InventoryEntry[]): VersionRow[] {
  const rows = new Map<Version, VersionRow>(versions.map(({ version }) => [version, { version }]));
  for (const { version, platforms, bytes, pinned } of stored) {
    rows.set(version, { version, stored: { platforms, bytes, pinned } });
  }
  for (const { version, refusal } of withheld) {
    const isBlocked = refusal.code === 'BLOCKED';
    rows.set(version, { version, ...rows.get(version), withheld: { isBlocked, reason: refusal.message } });
  }
  return [...rows.values()].sort((a, b) => compareVersions(b.version, a.version));
}

function chooseDefault(rows: readonly VersionRow[]): VersionRow | undefined {
  const offered = rows.filter(({ withheld }) => !withheld);
  const releases = offered.filter(({ version }) => !/^[^+]*-/.test(version));
  return releases.find(({ stored }) => stored) ?? releases[0] ?? offered[0] ?? rows[0];
}
