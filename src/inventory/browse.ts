import * as z from 'zod';
import type { Subject } from '../address/pattern.ts';
import { compareVersions, type Version } from '../address/version.ts';
import { explain, hasCode, LarderError } from '../errors.ts';
import type { Details } from '../kinds/index.ts';
import type { AnyMirrored, Mirrors } from '../kinds/mirrors.ts';
import type { Offer } from '../mirror/offer.ts';
import { describeWithheld } from '../mirror/withheld.ts';
import { type Paged, pagedSchema, pageOf, pagingSchema } from '../paging.ts';
import { type Client, OPERATOR } from '../policy/client.ts';
import type { Policy } from '../policy/policy.ts';
import { type Infer, kind } from '../schemas.ts';
import { type InventoryEntry, inventoryEntrySchema } from './inventory.ts';
import { type Found, type SearchQuery, search } from './search.ts';

const address = z.string().describe('Of a provider or a module, with the hostname');

const versionRowSchema = z.object({
  version: z.string(),
  stored: inventoryEntrySchema.pick({ platforms: true, bytes: true, pinned: true }).optional(),
  withheld: z
    .object({ isBlocked: z.boolean(), reason: z.string() })
    .optional()
    .describe('Why clients do not get this version'),
});
export type VersionRow = Infer<typeof versionRowSchema>;

/** The versions of an address, the newest first. */
export const versionsSchema = pagedSchema(versionRowSchema).extend({
  kind,
  address,
  selected: versionRowSchema
    .optional()
    .describe('The version that was asked for, on whichever page it is; by default the newest stored release'),
  warnings: z.array(z.string()).describe('Why the list may be incomplete'),
});
export type Versions = Infer<typeof versionsSchema>;

export const versionsQuerySchema = pagingSchema.extend({
  address,
  version: z.string().optional().describe('The version to return as selected'),
  stored: z.stringbool().default(false).describe('Whether to list only stored versions'),
});
type VersionsQuery = Infer<typeof versionsQuerySchema>;

export const releaseQuerySchema = z.object({ address, version: z.string() });

/** Describes what is mirrored for the web UI. A client sees only the addresses that it may use. No artifact is fetched. */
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
      // The search lists every stored address, so its page must open even when it is blocked or its registry has removed it.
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

  /**
   * Administrators see all that is stored. Other clients find nothing of a registry with `credentials.forward`, because
   * only that registry knows what their token may read.
   */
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
