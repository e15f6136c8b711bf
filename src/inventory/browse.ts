import * as z from 'zod';
import type { Subject } from '../address/pattern.ts';
import { parseVersion, type Version } from '../address/version.ts';
import { within } from '../common/async.ts';
import { type ErrorCode, explain, hasCode, LarderError } from '../common/errors.ts';
import type { Details } from '../kinds/index.ts';
import type { AnyMirrored, Mirrors } from '../kinds/mirrors.ts';
import { MirroredModule } from '../kinds/modules/mirrored-module.ts';
import type { Contents, ContentsQuery } from '../kinds/modules/page/contents.ts';
import type { Described } from '../kinds/modules/page/description-index.ts';
import type { ModulePages } from '../kinds/modules/page/module-pages.ts';
import { describeWithheld } from '../mirror/withheld.ts';
import { pagedSchema, pageOf, pagingSchema } from '../paging.ts';
import { type Client, OPERATOR } from '../policy/identity/client.ts';
import type { Policy } from '../policy/rules/policy.ts';
import { type Infer, kind, time } from '../schemas.ts';
import { DEFAULT_HOSTS, isPublicRegistry } from '../terraform/sources.ts';
import type { CatalogRows } from './catalog-rows.ts';
import type { DatedEntry, InventoryEntry } from './inventory.ts';
import { type Found, type SearchQuery, type SearchResult, search, sumUp, wantsCatalog } from './search.ts';
import { chooseDefault, matchesFilter, mergeRows, toRows, type VersionRow, versionRowSchema } from './version-rows.ts';

/** How long a page waits for the public registry that its address does not name. Some networks allow only one of them. */
const OTHER_REGISTRY_WAIT_MS = 2_000;
/** The errors which mean that a registry does not have a name for this client. */
const NOT_THERE: readonly ErrorCode[] = ['NOT_FOUND', 'SEALED', 'NOT_ALLOWED', 'FORBIDDEN', 'UNAUTHENTICATED'];

const address = z.string().describe('Of a provider or a module, with the hostname');

/** The versions of an address, the newest first. */
export const versionsSchema = pagedSchema(versionRowSchema).extend({
  kind,
  address,
  selected: versionRowSchema
    .optional()
    .describe(
      'The requested version, on whichever page it is. By default the newest cached release, or with catalog=true the newest release that is offered',
    ),
  warnings: z.array(z.string()).describe('Why the list may be incomplete'),
  addresses: z
    .array(z.string())
    .optional()
    .describe('With catalog=true: the address at each registry that has versions'),
  newestCached: z.string().optional().describe('With catalog=true: the newest version that is cached and offered'),
  isOwn: z.boolean().optional().describe("With catalog=true: whether it is the company's own"),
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
  catalog: z.stringbool().optional().describe('Whether to join the versions of the name at both public registries'),
});
type VersionsQuery = Infer<typeof versionsQuerySchema>;

export const datesSchema = z.object({
  dates: z.record(z.string(), time).describe('When each version was published, as far as its origin says'),
  problem: z.string().optional().describe('Why dates may be missing'),
});
export type Dates = Infer<typeof datesSchema>;

export const releaseQuerySchema = z.object({ address, version: z.string() });

interface VersionList extends Pick<Versions, 'warnings' | 'addresses'> {
  readonly rows: readonly VersionRow[];
  /** Whether no registry has confirmed the list. */
  readonly isStale: boolean;
}

/** Describes what is mirrored for the web UI. A client sees only the addresses that it may use. Only `fetch` fetches an artifact. */
export class Browse {
  constructor(
    private readonly mirrors: Mirrors,
    private readonly policy: Policy,
    private readonly listStored: (only?: Subject) => Promise<readonly DatedEntry[]>,
    private readonly pages: ModulePages,
    private readonly catalogRows: CatalogRows,
  ) {}

  async search(client: Client, query: SearchQuery): Promise<SearchResult> {
    const stored = await this.listStored();
    const isVisible = (subject: Subject): boolean => this.isVisible(client, subject);
    if (!wantsCatalog(query)) return this.searchIn(sumUp(stored).filter(isVisible), client, query, stored);
    const { rows, warnings } = await this.catalogRows.list(client, stored, isVisible);
    return { ...(await this.catalogRows.updateOwn(await this.searchIn(rows, client, query, stored))), warnings };
  }

  private async searchIn(
    visible: readonly Found[],
    client: Client,
    query: SearchQuery,
    stored: readonly InventoryEntry[],
  ): Promise<SearchResult> {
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
    const { rows, isStale, ...list } = query.catalog
      ? await this.listAtAllRegistries(client, subject)
      : await this.listAt(client, subject);
    // During an outage, only the page of a cached version has anything to show.
    const prefersStored = !query.catalog || isStale;
    const selected = query.version
      ? rows.find(({ version }) => version === query.version)
      : chooseDefault(rows, prefersStored);
    const shown = rows.filter((row) => (row.stored || !query.stored) && matchesFilter(row.version, query.filter));
    const cached = query.catalog ? rows.find(({ stored, withheld }) => stored && !withheld) : undefined;
    const isOwn = (query.catalog && this.catalogRows.isOwn(subject)) || undefined;
    return { ...subject, ...list, ...pageOf(shown, query), selected, newestCached: cached?.version, isOwn };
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
    return (
      kind === 'module' &&
      version !== undefined &&
      !this.policy.forwardsToken(subject) &&
      !this.policy.refusal(client, subject)
    );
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

  private async open(client: Client, subject: Subject, mirror = this.mirrors.for(client)): Promise<AnyMirrored> {
    const mirrored = mirror.open(subject);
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

  /** Lists the versions of one address. @throws NOT_FOUND, a refusal of the policy */
  private async listAt(client: Client, subject: Subject, mirror = this.mirrors.for(client)): Promise<VersionList> {
    const stored = await this.listStored(subject);
    try {
      const { value, stale } = await (await this.open(client, subject, mirror)).versions();
      const shownByRows = describeWithheld(value.withheld);
      const warnings = value.warnings.filter((warning) => !shownByRows.includes(warning));
      if (stale && stale.code !== 'SEALED') warnings.push(`This list may be out of date: ${stale.message}`);
      return { rows: toRows(value, stored), warnings, isStale: stale !== undefined };
    } catch (error) {
      // The search lists every stored address, so its page must open even when it is blocked or its registry has removed it.
      if (stored.length === 0 || !this.isVisible(client, subject) || !(error instanceof LarderError)) throw error;
      return this.listCached(subject, stored, explain(error));
    }
  }

  private listCached(subject: Subject, stored: readonly InventoryEntry[], warning: string): VersionList {
    const withheld = stored.flatMap(({ version }) => {
      const refusal = this.policy.refusal(OPERATOR, { ...subject, version });
      return refusal ? { version, refusal } : [];
    });
    return { rows: toRows({ versions: [], withheld }, stored), warnings: [warning], isStale: true };
  }

  /**
   * Joins the versions of a name at both public registries, as far as the client may read them.
   * @throws as `listAt`, unless the other registry has the name
   */
  private async listAtAllRegistries(client: Client, subject: Subject): Promise<VersionList> {
    const [hostname, ...path] = subject.address.split('/');
    const others = (isPublicRegistry(hostname) ? Object.values(DEFAULT_HOSTS) : [])
      .filter((other) => other !== hostname)
      .map((other) => ({ kind: subject.kind, address: [other, ...path].join('/') }));
    const [own, ...atOthers] = await Promise.allSettled([
      this.listAt(client, subject),
      ...others.map((other) => this.listAtOther(client, other)),
    ]);
    const lists = [own, ...atOthers].flatMap((result, index) => {
      const { address } = others[index - 1] ?? subject;
      return result.status === 'fulfilled' && result.value ? { ...result.value, address } : [];
    });
    const warnings = lists.flatMap((list) => list.warnings);
    const listing = lists.filter(({ rows }) => rows.length > 0);
    for (const result of atOthers) if (result.status === 'rejected') throw result.reason;
    if (own.status === 'rejected') {
      const isAtFault = !(own.reason instanceof LarderError) || hasCode(own.reason, 'UNAUTHENTICATED', 'FORBIDDEN');
      if (listing.length === 0 || isAtFault) throw own.reason;
      if (!hasCode(own.reason, 'NOT_FOUND', 'SEALED')) warnings.unshift(explain(own.reason));
    }
    return {
      rows: mergeRows(listing),
      warnings: [...new Set(warnings)],
      isStale: listing.every(({ isStale }) => isStale),
      addresses: listing.map(({ address }) => address),
    };
  }

  /** Like `listAt`, but waits only briefly. Returns undefined when the registry does not have the name for this client. */
  private async listAtOther(client: Client, subject: Subject): Promise<VersionList | undefined> {
    if (!this.isVisible(client, subject)) return undefined;
    const [hostname] = subject.address.split('/');
    const tooLate = () => new LarderError('UPSTREAM_UNREACHABLE', 'it takes too long to respond');
    try {
      const listing = this.listAt(client, subject, this.mirrors.optionalFor(client)); // a firewall may allow only one registry
      return await within(OTHER_REGISTRY_WAIT_MS, listing, tooLate);
    } catch (error) {
      if (!(error instanceof LarderError)) throw error;
      if (NOT_THERE.includes(error.code)) return undefined;
      const warning = `The versions at ${hostname} could not be listed: ${error.message}`;
      return this.listCached(subject, await this.listStored(subject), warning);
    }
  }
}
