import type { Module, Platform, Provider } from '../address/address.ts';
import { newestOf, type Version } from '../address/version.ts';
import { hasCode, LarderError } from '../errors.ts';
import type { Mirror } from '../kinds/mirrors.ts';
import type { Checkout } from '../kinds/repositories/mirrored-repository.ts';
import type { Download } from '../mirror/download.ts';
import type { Offer } from '../mirror/offer.ts';
import { FileTree } from '../terraform/file-tree.ts';
import type { ConfigFile } from '../terraform/input.ts';
import type { LockEntry } from '../terraform/lock-file.ts';
import { type Parser, remember } from '../terraform/parser.ts';
import { newestModule } from '../terraform/sources.ts';
import { shellWord } from '../text.ts';
import { explainBypass } from '../upstream/git/spelling.ts';
import { parseLocation } from '../upstream/module-source.ts';
import { type Item, unavailable } from './findings.ts';
import { findConflict } from './lock-hashes.ts';
import { readCheckout, readPackage } from './read-package.ts';

/** The package of a module. */
export interface Package {
  readonly item: Item;
  /** The module's directory in it. */
  readonly subdir: string;
  /** Undefined when the mirror cannot have the package. */
  readonly read?: () => Promise<FileTree>;
}

interface Hashes {
  /** Those of the stored archives. */
  readonly known: Record<Platform, string[]>;
  /** The `zh:` of all platforms. */
  readonly published: readonly string[];
}

/** Chooses versions as `init` does, and fetches modules. Asks the mirror each question once, and reads each package once. */
export class Resolver {
  private readonly offers = new Map<string, Promise<{ value: Offer }>>();
  private readonly choices = new Map<string, Promise<Version>>();
  private readonly hashes = new Map<string, Promise<Hashes>>();
  private readonly packages = new Map<string, Promise<Package>>();
  /** By package, which several modules may share. */
  private readonly contents = new Map<string, Promise<ConfigFile[]>>();
  private readonly trees = new Map<string, Promise<FileTree>>();
  private readonly checkedRepositories = new Set<string>();

  constructor(
    private readonly mirror: Mirror,
    private readonly parser: Parser,
    private readonly platforms: readonly Platform[],
    private readonly signal: AbortSignal,
  ) {}

  /** Returns a provider's archive for each platform. @throws why no version can be chosen */
  async archives(provider: Provider, constraints: readonly string[]): Promise<Item[]> {
    const open = () => this.mirror.openProvider(provider); // anew each time, because its answers have to come in time
    const pick = (versions: Version[]): Version | undefined => newestOf(versions, constraints);
    const version = await this.choose(
      `${provider}`,
      constraints.join(', '),
      (suffices) => open().versions(suffices),
      pick,
    );
    return this.platforms.map((platform) => ({
      name: `${provider} ${version} ${platform}`,
      find: async () => {
        const mirrored = open();
        await mirrored.release(version, platform); // which clients need as well
        return mirrored.findArchive(version, platform);
      },
    }));
  }

  /** Returns the stored archives that `init` would refuse, because a lock file has none of their hashes. */
  async mismatches({ provider, version, hashes }: LockEntry, file: string): Promise<Item[]> {
    if (hashes.length === 0) return [];
    const readHashes = async (): Promise<Hashes> => {
      const mirrored = this.mirror.openProvider(provider);
      const { packages } = (await mirrored.release(version)).value;
      const published = Object.values(packages).map(({ sha256 }) => `zh:${sha256}`);
      return { known: (await mirrored.hashes(version)).value, published };
    };
    // After an error, the provider is reported as a gap already.
    const found = await remember(this.hashes, `${provider} ${version}`, readHashes).catch(() => undefined);
    if (!found) return [];
    const { known, published } = found;
    const differs = (platform: Platform): boolean => known[platform]?.every((hash) => !hashes.includes(hash)) ?? false;
    const conflict = findConflict({ provider, version, hashes }, published);
    return this.platforms.filter(differs).map((platform) => {
      const hint = `larder lock ${shellWord(file)} --fetch --platform ${platform} adds them`;
      const error = conflict ?? new LarderError('INTEGRITY', 'the lock file has none of its hashes', { hint });
      return unavailable(`${provider} ${version} ${platform} in ${file}`, error);
    });
  }

  /** Fetches a module of a registry. @throws INVALID_ADDRESS for constraints that cannot be read */
  async module(module: Module, constraints: string): Promise<Package> {
    const open = () => this.mirror.openModule(module);
    const pick = (versions: Version[]): Version | undefined => newestModule(versions, constraints);
    pick([]); // throws when the constraints cannot be read
    let name = `${module} ${constraints}`.trim();
    try {
      const version = await this.choose(`${module}`, constraints, (suffices) => open().versions(suffices), pick);
      name = `${module} ${version}`;
      return await remember(this.packages, `module ${name}`, async () => {
        const found = await open().locate(version);
        if ('elsewhere' in found) throw new LarderError('NOT_ALLOWED', `no mirror can hold ${name}; clients fetch it`);
        const item = { name, find: () => open().findVersion(version) };
        return { ...(await this.fetch(item, `${module.hostname}/${found.package}`)), subdir: found.subdir };
      });
    } catch (error) {
      return { item: unavailable(name, error), subdir: '' };
    }
  }

  /** Fetches a module in a git repository. @throws INVALID_ADDRESS for what clients fetch without the mirror */
  async repository(source: string): Promise<Package> {
    const { url, ref, subdir } = parseGitSource(source);
    const nameOf = (address: string): string => [address, ref].filter(Boolean).join(' ');
    try {
      const repository = this.mirror.openRepository(url);
      const item = {
        name: nameOf(repository.address),
        find: () => repository.find(ref, this.signal, this.checkedRepositories),
      };
      const key = `repository ${item.name}`;
      return { ...(await remember(this.packages, key, () => this.fetch(item, key))), subdir };
    } catch (error) {
      if (hasCode(error, 'NOT_ALLOWED', 'INVALID_ADDRESS')) throw notMirrored(source, error.hint);
      return { item: unavailable(nameOf(url.host + url.pathname.replace(/\.git$/, '')), error), subdir };
    }
  }

  /** @throws NOT_FOUND, or why the only versions that fit are withheld */
  private choose(
    address: string,
    constraints: string,
    list: (suffices?: (versions: Version[]) => boolean) => Promise<{ value: Offer }>,
    pick: (versions: Version[]) => Version | undefined,
  ): Promise<Version> {
    return remember(this.choices, `${address} ${constraints}`, async () => {
      const suffices = (versions: Version[]): boolean => pick(versions) !== undefined;
      const known = (await remember(this.offers, address, () => list())).value;
      const hasFit = suffices([...known.versions, ...known.withheld].map(({ version }) => version));
      // The release may be newer than the cached list.
      const { versions, withheld } = hasFit ? known : (await list(suffices)).value;
      const chosen = pick(versions.map(({ version }) => version));
      if (chosen !== undefined) return chosen;
      const refused = pick(withheld.map(({ version }) => version));
      throw (
        withheld.find(({ version }) => version === refused)?.refusal ??
        new LarderError(
          'NOT_FOUND',
          `there is no version of ${address}${constraints && ` that satisfies ${constraints}`}`,
        )
      );
    });
  }

  private async fetch(
    { name, find }: { name: string; find(): Promise<Download | Checkout> },
    id: string,
  ): Promise<Package> {
    try {
      const download = await find();
      await download.store(); // so that others with the same package find it stored
      const readFiles = async (): Promise<ConfigFile[]> =>
        'list' in download
          ? readCheckout(download, this.parser, this.signal)
          : readPackage(await download.open(), this.parser);
      const readTree = async (): Promise<FileTree> => new FileTree(await remember(this.contents, id, readFiles), name);
      const read = (): Promise<FileTree> => remember(this.trees, `${id} ${name}`, readTree);
      return {
        item: { name, isPackage: true, isStored: true, isNew: download.size === undefined, find },
        subdir: '',
        read,
      };
    } catch (error) {
      return { item: unavailable(name, error), subdir: '' };
    }
  }
}

/** @throws INVALID_ADDRESS unless it is the address of a git repository */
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
