import type { Module, Platform } from '../address/address.ts';
import { identifyProgram, newestVersion, type Program } from '../address/archive.ts';
import { Tool } from '../address/tool.ts';
import { isVersion, newestOf, type Version } from '../address/version.ts';
import { hasCode, LarderError } from '../common/errors.ts';
import { remember } from '../common/remember.ts';
import { shellWord } from '../common/text.ts';
import type { Mirror } from '../kinds/mirrors.ts';
import { NO_CHECKSUMS, NO_CHECKSUMS_HINT } from '../kinds/providers/signed-checksums.ts';
import type { Checkout } from '../kinds/repositories/mirrored-repository.ts';
import type { Download } from '../mirror/download.ts';
import { FileTree } from '../terraform/file-tree.ts';
import type { ConfigFile } from '../terraform/input.ts';
import type { LockEntry } from '../terraform/lock-file.ts';
import { type ItemSubject, nameItem } from '../terraform/needs.ts';
import { newestModule } from '../terraform/sources.ts';
import type { Parser } from '../terraform/syntax/parser.ts';
import { explainBypass } from '../upstream/git/spelling.ts';
import { parseLocation } from '../upstream/registry/module-source.ts';
import { type Item, type StoreItem, unavailable } from './findings.ts';
import { findConflict } from './lock-hashes.ts';
import { readCheckout, readPackage } from './read-package.ts';
import type { VersionChoices, VersionQuery } from './version-choices.ts';

/** The package of a module. */
export interface Package {
  readonly item: Item;
  /** The version that clients would choose instead during an outage, and fail on. */
  readonly outageGaps?: readonly Item[];
  /** The directory of the module in the package. */
  readonly subdir: string;
  /** Undefined when the mirror cannot serve the package. */
  readonly read?: () => Promise<FileTree>;
}

interface Hashes {
  /** The hashes of the stored archives. */
  readonly known: Record<Platform, string[]>;
  /** The `zh:` hashes of all platforms. */
  readonly published: readonly string[];
}

/** Turns constraints into items, and fetches modules. Caches each lookup, and reads each package once. */
export class Resolver {
  private readonly withoutChecksums = new Map<string, Promise<Version[]>>();
  private readonly hashes = new Map<string, Promise<Hashes>>();
  private readonly packages = new Map<string, Promise<Package>>();
  /** The files of each package. Several modules may share a package. */
  private readonly contents = new Map<string, Promise<ConfigFile[]>>();
  private readonly trees = new Map<string, Promise<FileTree>>();
  private readonly checkedRepositories = new Set<string>();

  constructor(
    private readonly mirror: Mirror,
    private readonly choices: VersionChoices,
    private readonly parser: Parser,
    readonly platforms: readonly Platform[],
    private readonly signal: AbortSignal,
    private readonly store: StoreItem = (_item, download) => download.store(),
  ) {}

  /**
   * Returns the archive of a provider or a CLI for each platform. If clients with `host` blocks cannot install the chosen
   * version, adds the one that they choose instead.
   * @param needsChecksums whether it is a gap when those clients have no version at all
   * @throws why no version can be chosen
   */
  async archives(provider: Program, constraints: readonly string[], needsChecksums = false): Promise<Item[]> {
    // An opened provider has the deadline of one client's request, so it is opened again for each lookup.
    const open = () => this.mirror.openProvider(provider);
    const pick = (versions: Version[]): Version | undefined =>
      newestVersion(identifyProgram(provider), versions, constraints);
    const address = `${provider}`;
    const query = { address, constraints: constraints.join(', '), open, pick };
    const itemsOf = async (chosen: Version): Promise<Item[]> => [
      ...this.archivesOf(provider, chosen),
      ...(await this.findOutageGaps('provider', query, chosen)),
    ];
    const version = await this.choices.choose(query);
    const items = await itemsOf(version);
    const offer = await this.choices.list(query);
    const lacking = await remember(this.withoutChecksums, address, () => open().selectWithoutChecksums(offer));
    if (!lacking.includes(version)) return items;
    const other = pick(offer.value.versions.map((each) => each.version).filter((each) => !lacking.includes(each)));
    if (other) return [...items, ...(await itemsOf(other))];
    const error = new LarderError('INTEGRITY', NO_CHECKSUMS, { hint: NO_CHECKSUMS_HINT });
    return needsChecksums ? [...items, unavailable({ kind: 'provider', address, version }, error)] : items;
  }

  private archivesOf(provider: Program, version: Version): Item[] {
    return this.platforms.map((platform) => ({
      fields: nameItem({ kind: 'provider', address: `${provider}`, version, platform }),
      find: async () => {
        const mirrored = this.mirror.openProvider(provider);
        await mirrored.release(version, platform); // clients request the release before its archive
        return mirrored.findArchive(version, platform);
      },
    }));
  }

  /** Returns an item for each platform, with all files that installing a tool needs. @throws why no version can be chosen */
  async releaseFiles(tool: Tool, constraints: string): Promise<Item[]> {
    const open = () => this.mirror.openTool(tool);
    const pick = (versions: Version[]): Version | undefined => newestOf(versions, [constraints]);
    const query = { address: `${tool}`, constraints, open, pick, skipsPrereleases: true };
    // An exact version needs no list, which may cost ten requests of GitHub's rate limit.
    const exact = constraints.replace(/^=\s*/, '');
    const version = isVersion(exact) ? exact : await this.choices.choose(query);
    const items = this.platforms.map((platform) => ({
      fields: nameItem({ kind: 'tool', address: `${tool}`, version, platform }),
      find: async () => {
        const names = await open().filesFor(version, platform);
        return joinDownloads(await Promise.all(names.map((name) => open().findFile(version, name))));
      },
    }));
    return isVersion(exact) ? items : [...items, ...(await this.findOutageGaps('tool', query, version))];
  }

  /** Returns the version that `pick` takes from the list of a CLI or a tool. @throws why no version can be chosen */
  async chooseRelease(
    program: Program | Tool,
    description: string,
    pick: (versions: Version[]) => Version | undefined,
  ): Promise<{ version: Version; outageGaps: Item[] }> {
    const open = () => (program instanceof Tool ? this.mirror.openTool(program) : this.mirror.openProvider(program));
    const query = { address: `${program}`, constraints: description, open, pick };
    const version = await this.choices.choose(query);
    const kind = program instanceof Tool ? 'tool' : 'provider';
    return { version, outageGaps: await this.findOutageGaps(kind, query, version) };
  }

  /** Returns the stored archives that `init` would refuse, because a lock file has none of their hashes. */
  async mismatches({ provider, version, hashes }: LockEntry, file: string): Promise<Item[]> {
    if (hashes.length === 0) return [];
    const found = await this.findHashes(provider, version);
    if (!found) return [];
    const { known, published } = found;
    const differs = (platform: Platform): boolean => known[platform]?.every((hash) => !hashes.includes(hash)) ?? false;
    const conflict = findConflict({ provider, version, hashes }, published);
    return this.platforms.filter(differs).map((platform) => {
      const hint = `larder lock ${shellWord(file)} --fetch --platform ${platform} adds them`;
      const error = conflict ?? new LarderError('INTEGRITY', 'the lock file has none of its hashes', { hint });
      return unavailable({ kind: 'provider', address: `${provider}`, version, platform, lockFile: file }, error);
    });
  }

  /** Returns the platforms for which `init` accepts the stored archive, although a lock file lacks its `h1:` hash. */
  async platformsWithoutH1({ provider, version, hashes }: LockEntry): Promise<Platform[]> {
    const found = await this.findHashes(provider, version);
    return this.platforms.filter((platform) => {
      const known = found?.known[platform] ?? [];
      const isAccepted = hashes.length === 0 || known.some((hash) => hashes.includes(hash));
      return isAccepted && known.some((hash) => hash.startsWith('h1:') && !hashes.includes(hash));
    });
  }

  /** Returns undefined after an error, for which the provider is reported as a gap already. */
  private findHashes(provider: Program, version: Version): Promise<Hashes | undefined> {
    const readHashes = async (): Promise<Hashes> => {
      const mirrored = this.mirror.openProvider(provider);
      const { packages } = (await mirrored.release(version)).value;
      const published = Object.values(packages).map(({ sha256 }) => `zh:${sha256}`);
      return { known: (await mirrored.hashes(version)).value, published };
    };
    return remember(this.hashes, `${provider} ${version}`, readHashes).catch(() => undefined);
  }

  /** Fetches a module of a registry. @throws INVALID_ADDRESS for constraints that cannot be read */
  async module(module: Module, constraints: string): Promise<Package> {
    const open = () => this.mirror.openModule(module);
    const pick = (versions: Version[]): Version | undefined => newestModule(versions, constraints);
    pick([]); // throws when the constraints cannot be read
    const base = { kind: 'module', address: `${module}` } as const;
    let subject: ItemSubject = { ...base, constraints: constraints.trim() ? [constraints.trim()] : [] };
    try {
      const query = { address: base.address, constraints, open, pick };
      const version = await this.choices.choose(query);
      subject = { ...base, version };
      const { item: name } = nameItem(subject);
      const fetched = await remember(this.packages, `module ${name}`, async () => {
        const found = await open().locate(version);
        if ('elsewhere' in found) throw new LarderError('NOT_ALLOWED', `no mirror can hold ${name}; clients fetch it`);
        const find = () => open().findVersion(version);
        return { ...(await this.fetch(subject, find, `${module.hostname}/${found.package}`)), subdir: found.subdir };
      });
      return { ...fetched, outageGaps: await this.findOutageGaps('module', query, version) };
    } catch (error) {
      return { item: unavailable(subject, error), subdir: '' };
    }
  }

  /** Fetches a module in a git repository. @throws INVALID_ADDRESS for what clients fetch without the mirror */
  async repository(source: string): Promise<Package> {
    const { url, ref, subdir } = parseGitSource(source);
    const subjectAt = (address: string): ItemSubject => ({ kind: 'repository', address, ref });
    try {
      const repository = this.mirror.openRepository(url);
      const subject = subjectAt(repository.address);
      const find = () => repository.find(ref, this.signal, this.checkedRepositories);
      const key = `repository ${nameItem(subject).item}`;
      return { ...(await remember(this.packages, key, () => this.fetch(subject, find, key))), subdir };
    } catch (error) {
      if (hasCode(error, 'NOT_ALLOWED', 'INVALID_ADDRESS')) throw notMirrored(source, error.hint);
      return { item: unavailable(subjectAt(url.host + url.pathname.replace(/\.git$/, '')), error), subdir };
    }
  }

  /** Returns the items that clients would fail on during an outage, because they prefer them to a stored version. */
  private async findOutageGaps(kind: ItemSubject['kind'], query: VersionQuery, stored: Version): Promise<Item[]> {
    const choice = await this.choices.findOutageChoice(query, stored);
    if (!choice) return [];
    const subject = { kind, address: query.address, version: choice.version };
    const subjects = kind === 'module' ? [subject] : this.platforms.map((platform) => ({ ...subject, platform }));
    return subjects.map((each) => ({ ...unavailable(each, choice.error), versionIfSealed: stored }));
  }

  /** Stores a package, so that its files can be read. @param id the same for all modules that share the package */
  private async fetch(subject: ItemSubject, find: () => Promise<Download | Checkout>, id: string): Promise<Package> {
    const named = nameItem(subject);
    const name = named.item;
    try {
      const download = await find();
      await this.store(name, download); // other modules with the same package then count as present
      const readFiles = async (): Promise<ConfigFile[]> =>
        'list' in download
          ? readCheckout(download, this.parser, this.signal)
          : readPackage(await download.open(), this.parser);
      const readTree = async (): Promise<FileTree> => new FileTree(await remember(this.contents, id, readFiles), name);
      const read = (): Promise<FileTree> => remember(this.trees, `${id} ${name}`, readTree);
      return {
        item: { fields: named, isStored: true, isNew: download.size === undefined, find },
        subdir: '',
        read,
      };
    } catch (error) {
      return { item: unavailable(subject, error), subdir: '' };
    }
  }
}

/** Returns a download that is stored when all of the given ones are. */
function joinDownloads(downloads: readonly Download[]): Pick<Download, 'size' | 'store'> {
  const isStored = downloads.every(({ size }) => size !== undefined);
  return {
    size: isStored ? downloads.reduce((sum, { size = 0 }) => sum + size, 0) : undefined,
    store: async (onBytes) => {
      // The size of one file is not the size of them all.
      for (const download of downloads) await download.store((count) => onBytes?.(count));
    },
  };
}

/** @throws INVALID_ADDRESS unless the source is the address of a git repository */
function parseGitSource(source: string): { url: URL; ref: string | undefined; subdir: string } {
  try {
    // In this short form, a directory may follow a single slash.
    const explicit = source.replace(/^(github\.com\/[^/?]+\/[^/?]+)\/(?=[^/?])/, '$1//');
    const location = parseLocation(explicit, new URL('https://localhost'));
    if ('source' in location && 'git' in location.source) {
      const url = new URL(location.source.git);
      const address = source.replace(/^git::/, '');
      const isShort = address.startsWith(`${url.host}/`); // the CLIs add `https://`
      const hint = isShort ? undefined : explainBypass(address, url);
      if (hint) throw notMirrored(source, hint);
      return { url, ref: location.source.ref, subdir: location.subdir };
    }
  } catch (error) {
    if (!hasCode(error, 'UPSTREAM_INVALID')) throw error;
  }
  throw notMirrored(source);
}

function notMirrored(source: string, hint?: string): LarderError {
  const shown = source.slice(source.lastIndexOf('@') + 1).replace(/\?.*/s, ''); // without secrets
  const message = `${shown} is in no registry, so clients fetch it without this mirror`;
  return new LarderError('INVALID_ADDRESS', message, { hint });
}
