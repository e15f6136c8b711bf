import { readFile } from 'node:fs/promises';
import { LRUCache } from 'lru-cache';
import { Module, type Platform, type Provider, parseAddress } from '../address/address.ts';
import type { Subject } from '../address/pattern.ts';
import { compareVersions, type Version } from '../address/version.ts';
import { explain, hasCode, LarderError } from '../errors.ts';
import type { Mirrors } from '../kinds/mirrors.ts';
import { MirroredModule } from '../kinds/modules/mirrored-module.ts';
import { type Readme, readReadme } from '../kinds/modules/readme.ts';
import type { MirroredProvider } from '../kinds/providers/mirrored-provider.ts';
import type { Release } from '../kinds/providers/registry.ts';
import type { Offer } from '../mirror/mirrored.ts';
import type { Upstreams } from '../mirror/upstreams.ts';
import { describeWithheld } from '../mirror/withheld.ts';
import { type Paged, type Paging, pageOf } from '../paging.ts';
import { type Client, OPERATOR } from '../policy/client.ts';
import type { Policy } from '../policy/policy.ts';
import { type Signer, verifySignature } from '../upstream/signature.ts';
import type { Upstream } from '../upstream/upstream.ts';
import type { InventoryEntry } from './inventory.ts';
import { type Found, type SearchQuery, search } from './search.ts';

export interface VersionRow {
  readonly version: Version;
  readonly stored?: Pick<InventoryEntry, 'platforms' | 'bytes' | 'pinned'> | undefined;
  /** Why clients do not get it. */
  readonly withheld?: { readonly isBlocked: boolean; readonly reason: string } | undefined;
}

/** The versions of a provider or a module, the newest first. */
export interface Versions extends Paged<VersionRow> {
  readonly kind: 'provider' | 'module';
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

export interface ProviderDetails {
  readonly kind: 'provider';
  readonly archives: readonly { readonly platform: Platform; readonly hashes: readonly string[] }[];
  readonly signer?: Signer | undefined;
}

export interface ModuleDetails extends Readme {
  readonly kind: 'module';
  /** Of the package, once it is stored. */
  readonly sha256?: string;
}

/** Describes providers and modules for people, each within their addresses. It fetches no archive and no package. */
export class Browser {
  /** By the SHA-256 of the package and the directory in it. */
  private readonly readmes = new LRUCache<string, Readme>({ max: 32 });

  constructor(
    private readonly mirrors: Mirrors,
    private readonly policy: Policy,
    private readonly upstreams: Upstreams,
    private readonly listStored: (only?: Subject) => Promise<readonly InventoryEntry[]>,
  ) {}

  async search(client: Client, query: SearchQuery): Promise<Paged<Found>> {
    return search(await this.listStored(), (subject) => this.isVisible(client, subject), query);
  }

  /** @throws INVALID_ADDRESS, NOT_FOUND, a refusal of the policy */
  async versions(client: Client, query: VersionsQuery): Promise<Versions> {
    const parsed = parseAddress(query.address);
    const subject = { kind: parsed instanceof Module ? 'module' : 'provider', address: `${parsed}` } as const;
    const stored = await this.listStored(subject);
    const offer = await this.readOffer(client, parsed).catch((error): Offer => {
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
  async release(client: Client, address: string, version: Version): Promise<ProviderDetails | ModuleDetails> {
    const mirrored = await this.open(client, parseAddress(address));
    if (mirrored instanceof MirroredModule) return this.describePackage(mirrored, version);
    const { value: release } = await mirrored.release(version);
    const { value: hashes } = await mirrored.hashes(version);
    const archives = Object.keys(hashes)
      .sort()
      .map((platform) => ({ platform, hashes: hashes[platform] ?? [] }));
    return { kind: 'provider', archives, signer: await findSigner(mirrored.upstream, release) };
  }

  /** Operators see all that is stored. Where a registry decides by the client's token, others find nothing by searching. */
  private isVisible(client: Client, subject: Subject): boolean {
    if (client.isAdmin) return true;
    const refusal = this.policy.refusal(client, subject);
    if (refusal && !hasCode(refusal, 'BLOCKED')) return false;
    const [hostname = ''] = subject.address.split('/');
    return subject.kind === 'repository' || !this.upstreams.get(hostname).forwardsToken;
  }

  private async open(client: Client, address: Provider | Module): Promise<MirroredProvider | MirroredModule> {
    const mirror = this.mirrors.for(client);
    const mirrored = address instanceof Module ? mirror.openModule(address) : mirror.openProvider(address);
    await mirrored.confirmAccess();
    return mirrored;
  }

  private async readOffer(client: Client, address: Provider | Module): Promise<Offer> {
    const { value, stale } = await (await this.open(client, address)).versions();
    const shownByRows = describeWithheld(value.withheld);
    const warnings = value.warnings.filter((warning) => !shownByRows.includes(warning));
    if (stale && stale.code !== 'SEALED') warnings.push(`This list may be out of date: ${stale.message}`);
    return { ...value, warnings };
  }

  private async describePackage(module: MirroredModule, version: Version): Promise<ModuleDetails> {
    const location = await module.locate(version);
    if ('elsewhere' in location)
      return { kind: 'module', note: 'Clients fetch this version from its source themselves.' };
    const { sha256, subdir } = location;
    if (!sha256) return { kind: 'module', note: 'The README is shown once this version is stored.' };
    const key = `${sha256} ${subdir}`;
    let readme = this.readmes.get(key);
    if (!readme) {
      const file = await (await module.findVersion(version)).open();
      readme = await readReadme(file, subdir).finally(() => file.close());
      this.readmes.set(key, readme);
    }
    return { kind: 'module', sha256, ...readme };
  }
}

/** Verifies the signature again, because the settings may have let a release pass without a valid one. */
async function findSigner(
  { key }: Upstream,
  { shasums, signature, signingKeys }: Release,
): Promise<Signer | undefined> {
  if (!signature) return undefined;
  const keys = key ? [await readFile(key, 'utf8')] : signingKeys.gpg_public_keys.map((each) => each.ascii_armor);
  return verifySignature('', Buffer.from(shasums), Buffer.from(signature, 'base64'), keys).catch(() => undefined);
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
