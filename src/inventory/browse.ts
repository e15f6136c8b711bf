import * as z from 'zod';
import type { Subject } from '../address/pattern.ts';
import { compareVersions, parseVersion, type Version } from '../address/version.ts';
import { explain, hasCode, LarderError } from '../errors.ts';
import type { Details } from '../kinds/index.ts';
import type { AnyMirrored, Mirrors } from '../kinds/mirrors.ts';
import { MirroredModule } from '../kinds/modules/mirrored-module.ts';
import type { Contents, ContentsQuery } from '../kinds/modules/page/contents.ts';
import type { Described } from '../kinds/modules/page/description-index.ts';
import type { ModulePages } from '../kinds/modules/page/module-pages.ts';
import type { Offer } from '../mirror/offer.ts';
import { describeWithheld } from '../mirror/withheld.ts';
import { pagedSchema, pageOf, pagingSchema } from '../paging.ts';
import { type Client, OPERATOR } from '../policy/client.ts';
import type { Policy } from '../policy/policy.ts';
import { type Infer, kind, time } from '../schemas.ts';
import { type InventoryEntry, inventoryEntrySchema } from './inventory.ts';
import { type Found, type SearchQuery, type SearchResult, search, sumUp } from './search.ts';

const address = z.string().describe('Of a provider or a module, with the hostname');

const versionRowSchema = z.object({
  version: z.string(),
  stored: inventoryEntrySchema.pick({ platforms: true, bytes: true, pinned: true, withdrawn: true }).optional(),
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
  filter: z
    .string()
    .max(100)
    .optional()
    .describe('Lists only the versions that begin with this, or have it in their suffix'),
});
type VersionsQuery = Infer<typeof versionsQuerySchema>;

export const datesSchema = z.object({
  dates: z.record(z.string(), time).describe('When each version was published, as far as its origin says'),
  problem: z.string().optional().describe('Why dates may be missing'),
});
export type Dates = Infer<typeof datesSchema>;

export const releaseQuerySchema = z.object({ address, version: z.string() });

/** Describes what is mirrored for the web UI. A client sees only the addresses that it may use. Only `fetch` fetches an artifact. */
export class Browse {
  constructor(
    private readonly mirrors: Mirrors,
    private readonly policy: Policy,
    private readonly listStored: (only?: Subject) => Promise<readonly InventoryEntry[]>,
    private readonly pages: ModulePages,
  ) {}

  async search(client: Client, query: SearchQuery): Promise<SearchResult> {
    const stored = await this.listStored();
    const visible = sumUp(stored).filter((found) => this.isVisible(client, found));
    if (!query.descriptions || (query.kind ?? 'module') !== 'module') return search(visible, query);
    const descriptions = await this.pages.descriptions.read(this.listDescribed(stored));
    let undescribed = 0;
    const describe = (found: Found): Found => {
      if (!this.mayReadDescription(client, found)) return found;
      const description = descriptions.get(found.address);
      if (description === undefined) undescribed += 1;
      return description ? { ...found, description } : found;
    };
    return { ...search(visible.map(describe), query), undescribed };
  }

  /** Reads the descriptions of new modules, and forgets those of removed ones. @throws STORAGE */
  async updateDescriptions(options?: { readsPackages: boolean }): Promise<void> {
    await this.pages.descriptions.update(this.listDescribed(await this.listStored()), options);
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
    const shown = rows.filter((row) => (row.stored || !query.stored) && fitsFilter(row.version, query.filter));
    return { ...subject, ...pageOf(shown, query), selected, warnings: offer.warnings };
  }

  /** @throws INVALID_ADDRESS, NOT_FOUND, a refusal of the policy */
  async release(client: Client, address: string, version: Version): Promise<Details> {
    return (await this.open(client, this.mirrors.identify(address))).describe(version);
  }

  /**
   * Returns the dates of publication. They are apart from the versions, so that no list waits for them.
   * @throws INVALID_ADDRESS; a refusal of the policy, unless the search shows the address to the client
   */
  async dates(client: Client, address: string): Promise<Dates> {
    const subject = this.mirrors.identify(address);
    try {
      const mirrored = await this.open(client, subject);
      const { versions, withheld } = (await mirrored.versions()).value;
      const wanted = [...versions, ...withheld].map(({ version }) => version);
      const { dates, problem } = await mirrored.readDates(wanted);
      const known = wanted.flatMap((version) => {
        const date = dates[version];
        return date ? [[version, new Date(date).toISOString()]] : [];
      });
      return { dates: Object.fromEntries(known), problem };
    } catch (error) {
      if (!this.isVisible(client, subject) || !(error instanceof LarderError)) throw error;
      return { dates: {}, problem: explain(error) };
    }
  }

  /** @throws INVALID_ADDRESS, NOT_FOUND, STORAGE, a refusal of the policy */
  async contents(client: Client, query: ContentsQuery): Promise<Contents> {
    return this.pages.contents.read(await this.openModule(client, query.address), parseVersion(query.version), query);
  }

  /** Stores a version of a module, as the client's `init` would. @throws what that would be answered with */
  async fetch(client: Client, address: string, version: Version): Promise<void> {
    const module = await this.openModule(client, address);
    if ('elsewhere' in (await module.locate(version)))
      throw new LarderError(
        'NOT_MIRRORED',
        `${address} ${version} cannot be stored, because clients fetch it from its source`,
      );
    await (await module.findVersion(version)).store();
  }

  /** Lists the newest stored version of each module. Only its registry could say who may read one with a forwarded token. */
  private listDescribed(stored: readonly InventoryEntry[]): Described[] {
    const modules = stored.filter(({ kind }) => kind === 'module');
    const newest = new Map(modules.map(({ address, version, bytes }) => [address, { address, version, bytes }]));
    return [...newest.values()].filter(({ address }) => !this.policy.forwardsToken({ kind: 'module', address }));
  }

  /** A description is a part of a package, so the client has to be allowed to download that. */
  private mayReadDescription(client: Client, { kind, address, newest: version }: Found): boolean {
    const subject = { kind, address, version };
    return kind === 'module' && !this.policy.forwardsToken(subject) && !this.policy.refusal(client, subject);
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

  private async openModule(client: Client, address: string): Promise<MirroredModule> {
    const mirrored = await this.open(client, this.mirrors.identify(address));
    if (mirrored instanceof MirroredModule) return mirrored;
    throw new LarderError('INVALID_ADDRESS', `${address} is no module`, {
      hint: 'write HOSTNAME/NAMESPACE/NAME/SYSTEM',
    });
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
  for (const { version, platforms, bytes, pinned, withdrawn } of stored) {
    rows.set(version, { version, stored: { platforms, bytes, pinned, withdrawn } });
  }
  for (const { version, refusal } of withheld) {
    const isBlocked = refusal.code === 'BLOCKED';
    rows.set(version, { version, ...rows.get(version), withheld: { isBlocked, reason: refusal.message } });
  }
  return [...rows.values()].sort((a, b) => compareVersions(b.version, a.version));
}

/** `5.1` finds 5.1.0 and 5.10.0, but not 3.5.1. `rc` finds 6.0.0-rc1. */
function fitsFilter(version: Version, filter = ''): boolean {
  const text = filter
    .trim()
    .toLowerCase()
    .replace(/^v(?=\d)/, '');
  return /^\d/.test(text) ? version.toLowerCase().startsWith(text) : version.toLowerCase().includes(text);
}

function chooseDefault(rows: readonly VersionRow[]): VersionRow | undefined {
  const offered = rows.filter(({ withheld, stored }) => !withheld && !stored?.withdrawn);
  const releases = offered.filter(({ version }) => !/^[^+]*-/.test(version));
  return releases.find(({ stored }) => stored) ?? releases[0] ?? offered[0] ?? rows[0];
}
