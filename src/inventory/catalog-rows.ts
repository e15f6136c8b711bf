/** Makes the rows of the page Browse: everything that is cached, and the own modules that are only tagged. */

import { bulkhead } from 'cockatiel';
import type { Usage } from '../activity/usage.ts';
import { Cli } from '../address/cli.ts';
import type { Subject } from '../address/pattern.ts';
import { compareVersions, newestRelease } from '../address/version.ts';
import { unlessLate } from '../common/async.ts';
import { hasCode, LarderError } from '../common/errors.ts';
import { groupBy } from '../common/remember.ts';
import type { SharedParts } from '../kinds/kind.ts';
import type { Mirrors } from '../kinds/mirrors.ts';
import type { OwnModules } from '../kinds/modules/own/own-modules.ts';
import { type Client, OPERATOR } from '../policy/identity/client.ts';
import { overlap } from '../policy/rules/block-list.ts';
import { KIND_RULES } from '../policy/rules/kind-rules.ts';
import type { Rules } from '../policy/rules/rules.ts';
import { isPublicRegistry } from '../terraform/sources.ts';
import type { DatedEntry } from './inventory.ts';
import { nameKey } from './name-key.ts';
import { type Found, type SearchResult, sumUp } from './search.ts';
import { toRows } from './version-rows.ts';

/** How long a search waits for the current versions of the own modules that it shows, and for how many modules. */
const VERSIONS_WAIT_MS = 1_500;
const MAX_LISTED = 50;
const AT_ONCE = 4;

interface CatalogParts extends Pick<SharedParts, 'config' | 'policy' | 'timing'> {
  readonly rules: Rules;
  readonly mirrors: Mirrors;
  /** Undefined unless the settings have a namespace with a repository. */
  readonly own: OwnModules | undefined;
  readonly usage: Usage;
  readonly isSealed: () => boolean;
}

export class CatalogRows {
  private readonly limit = bulkhead(AT_ONCE, Number.POSITIVE_INFINITY);
  private downloads: { readonly at: number; readonly counts: Promise<Map<string, number>> } | undefined;

  constructor(private readonly parts: CatalogParts) {}

  /**
   * Returns one row for each name, and why rows may be missing.
   * @param isVisible whether the client may know of an address
   * @throws STORAGE
   */
  async list(
    client: Client,
    stored: readonly DatedEntry[],
    isVisible: (subject: Subject) => boolean,
  ): Promise<{ rows: Found[]; warnings: string[] }> {
    const [downloads, tagged] = await Promise.all([this.countDownloads(), this.listTagged(client)]);
    const rows = new Map<string, Found>();
    for (const [key, entries] of groupBy(stored, nameKey)) {
      const row = this.describeCached(entries, isVisible, downloads);
      if (row) rows.set(key, row);
    }
    for (const { address, version, date } of tagged.modules) {
      const subject = { kind: 'module', address } as const;
      if (!isVisible(subject)) continue;
      const cached = rows.get(nameKey(subject));
      const row = cached ?? { ...subject, versions: 0, bytes: 0, isOwn: true, downloads: downloads.get(address) ?? 0 };
      const latest = this.describeVersion([subject], version);
      rows.set(nameKey(subject), { ...row, latest, updatedAt: new Date(date).toISOString() });
    }
    return { rows: [...rows.values()], warnings: tagged.warnings };
  }

  /**
   * Lists the own modules on one page of results as a client would, because only that list has the newest tag and the
   * cooldown. A module whose list comes late keeps its row. A module that has lost all its tags is left out.
   */
  async updateOwn(page: SearchResult): Promise<SearchResult> {
    const { own, isSealed } = this.parts;
    if (!own || isSealed()) return page;
    const items = new Map(page.items.map((item) => [item, item]));
    const ownItems = page.items.filter(
      ({ kind, address }) => kind === 'module' && address.startsWith(`${own.hostname}/`),
    );
    const deadline = performance.now() + VERSIONS_WAIT_MS;
    const update = async (item: Found): Promise<void> => {
      if (performance.now() > deadline) return;
      try {
        const rows = toRows((await this.parts.mirrors.for(OPERATOR).open(item).versions()).value, []);
        const unblocked = rows.filter(({ withheld }) => !withheld?.isBlocked);
        const version = newestRelease((unblocked.length > 0 ? unblocked : rows).map((row) => row.version));
        items.set(item, { ...item, latest: rows.find((row) => row.version === version) ?? item.latest });
      } catch (error) {
        if (!(error instanceof LarderError)) throw error;
        if (hasCode(error, 'NOT_FOUND') && item.versions === 0) items.delete(item);
      }
    };
    const updates = ownItems.slice(0, MAX_LISTED).map((item) => this.limit.execute(() => update(item)));
    await unlessLate(VERSIONS_WAIT_MS, Promise.all(updates));
    return { ...page, total: page.total - page.items.length + items.size, items: [...items.values()] };
  }

  /** Adds up the cached versions of one name, at the registries that the client may know of. */
  private describeCached(
    all: readonly DatedEntry[],
    isVisible: (subject: Subject) => boolean,
    downloads: ReadonlyMap<string, number>,
  ): Found | undefined {
    const copies = sumUp(all)
      .filter(isVisible)
      .sort((a, b) => compareVersions(b.newest ?? '0.0.0', a.newest ?? '0.0.0'));
    const [first, ...others] = copies;
    if (!first) return undefined;
    const entries = all.filter((entry) => copies.some(({ address }) => address === entry.address));
    const versions = new Set(entries.flatMap(({ version }) => version || []));
    const unblocked = [...versions].filter((each) => !this.describeVersion(copies, each)?.withheld);
    const version = newestRelease(unblocked) ?? newestRelease(versions);
    const arrivals = entries.filter((entry) => entry.version === (version ?? '')).map(({ cachedAt }) => cachedAt);
    return {
      ...first,
      ...(others.length > 0 && { alsoAt: others.map(({ address }) => address) }),
      versions: versions.size,
      bytes: copies.reduce((sum, { bytes }) => sum + bytes, 0),
      usedAt: copies
        .map(({ usedAt }) => usedAt)
        .sort()
        .at(-1),
      downloads: copies.reduce((sum, { address }) => sum + (downloads.get(address) ?? 0), 0),
      isOwn: this.isOwn(first),
      latest: version ? this.describeVersion(copies, version) : undefined,
      updatedAt: new Date(Math.min(...arrivals)).toISOString(),
    };
  }

  /** Marks a version that is blocked at any of the addresses. */
  private describeVersion(subjects: readonly Subject[], version: string): Found['latest'] {
    const block = subjects
      .map(({ kind, address }) => this.parts.policy.refusal(OPERATOR, { kind, address, version }))
      .find((refusal) => refusal?.code === 'BLOCKED');
    return { version, withheld: block && { isBlocked: true, reason: block.message } };
  }

  /** The company's own are: own namespaces, private tools and repositories, and private registries that need a token. */
  isOwn({ kind, address }: Subject): boolean {
    const { rules, config } = this.parts;
    const [hostname = '', namespace = ''] = address.split('/');
    if (KIND_RULES[kind].isPrivate(rules, address)) return true;
    if (kind === 'module' && rules.ownNamespaces.includes({ hostname, namespace })) return true;
    if (kind === 'provider' && rules.ownNamespaces.providers.find(address)) return true;
    if ((kind !== 'module' && kind !== 'provider') || isPublicRegistry(hostname) || Cli.at(address)) return false;
    const { token, tokenFile, forward } = config.upstreams.hosts[hostname]?.credentials ?? {};
    return Boolean(token ?? tokenFile ?? forward);
  }

  /** A sealed mirror serves only what is cached, so it lists no other modules. */
  private async listTagged(client: Client): ReturnType<OwnModules['listTagged']> {
    const { own, rules, isSealed } = this.parts;
    if (!own || isSealed()) return { modules: [], warnings: [] };
    const mayRead = (namespace: string): boolean => {
      if (client.isAdmin) return true;
      if (client.isAnonymous && rules.ownNamespaces.isPrivate(`${own.hostname}/${namespace}`)) return false;
      return client.addresses.some((pattern) => overlap({ parts: [own.hostname, namespace] }, pattern));
    };
    return own.listTagged(mayRead, { withReasons: client.isAdmin ?? false });
  }

  /** Returns the downloads by address. Each keystroke in the search would otherwise read the whole file of counts. */
  private countDownloads(): Promise<Map<string, number>> {
    if (this.downloads && performance.now() - this.downloads.at < this.parts.timing.listingMs)
      return this.downloads.counts;
    const counts = this.parts.usage.read().then(({ rows }) => {
      const byAddress = new Map<string, number>();
      for (const [[, address], count] of rows) byAddress.set(address, (byAddress.get(address) ?? 0) + count);
      return byAddress;
    });
    this.downloads = { at: performance.now(), counts };
    counts.catch(() => {
      this.downloads = undefined;
    });
    return counts;
  }
}
