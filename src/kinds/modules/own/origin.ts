import type { LRUCache } from 'lru-cache';
import type { Module } from '../../../address/address.ts';
import type { Version } from '../../../address/version.ts';
import { hasCode, LarderError } from '../../../common/errors.ts';
import type { DateSource } from '../../../mirror/origin.ts';
import type { Withheld } from '../../../mirror/withheld.ts';
import type { Workspace } from '../../../upstream/archives/module-packer.ts';
import type { Layout } from '../../../upstream/archives/repack.ts';
import type { Revision } from '../../../upstream/git/checkout.ts';
import { fetchRevision } from '../../../upstream/git/fetch.ts';
import { ALL_RIGHTS, gitUpstream, type Rights, settingsOf } from '../../../upstream/git/remote.ts';
import type { ModulePackage } from '../../../upstream/registry/module-source.ts';
import type { ListedVersion, VersionList } from '../../../upstream/registry/version-list.ts';
import type { Upstream } from '../../../upstream/upstream.ts';
import type { SharedParts } from '../../kind.ts';
import type { MirroredRepository } from '../../repositories/mirrored-repository.ts';
import { rightsOf } from '../fetch-source.ts';
import type { ModuleOrigin, VersionFacts } from '../origin.ts';
import type { BoundLocation } from '../record.ts';
import { type Bindings, type Bound, bind, type Candidate, describeConflicts, shortCommit } from './bindings.ts';
import { checkOutModule } from './check-out.ts';
import type { Refreshes } from './refreshes.ts';
import { selectHeld } from './releases.ts';
import type { TagList, TagLists } from './tag-lists.ts';
import type { Templates } from './templates.ts';

export interface GitOriginParts
  extends Pick<SharedParts, 'config' | 'upstreamClient' | 'parsers' | 'timing' | 'logger'> {
  readonly bindings: Bindings;
  readonly refreshes: Refreshes;
  readonly tagLists: TagLists;
  /** The versions that have already been logged as held back. */
  readonly loggedAsHeld: LRUCache<string, true>;
}

/** What one fetch tells about a module. */
interface BoundTags {
  readonly tags: TagList;
  readonly bound: Bound;
  /** The versions that are bound and still have a tag. */
  readonly versions: readonly Version[];
}

/** An own module: its versions are the tags of a git repository, each bound to the commit at which it was first seen. */
export class ModuleInGit implements ModuleOrigin {
  /** A package has only a part of its repository. */
  readonly sharesPackages = false;
  readonly upstream: Upstream;
  readonly listHost: URL;
  readonly releaseHosts: readonly URL[];
  readonly fileHost: URL;
  readonly dates: DateSource = {
    canBeBackdated: true,
    hint: 'check the store',
    fetch: async () => {
      const bound = await this.parts.bindings.read(this.module.path);
      return Object.fromEntries(
        Object.entries(bound).flatMap(([version, { date }]) => (date ? [[version, date]] : [])),
      );
    },
  };

  /** @param module one that the templates admit */
  constructor(
    private readonly parts: GitOriginParts,
    private readonly module: Module,
    private readonly templates: Templates,
    readonly repository: MirroredRepository,
  ) {
    const { host } = templates;
    this.upstream = {
      ...gitUpstream(parts.upstreamClient.network.variables, host, settingsOf(parts.config.git, { host }), ALL_RIGHTS),
      hostname: host,
    };
    this.listHost = repository.host;
    this.releaseHosts = [this.listHost];
    this.fileHost = this.listHost;
  }

  async versions(earlier: VersionList | undefined, _upstream?: Upstream, newerThan = 0): Promise<VersionList> {
    const { tags, bound, versions } = await this.bindVersions(Math.max(earlier?.asOf ?? 0, newerThan));
    return {
      versions: versions.map((version) => ({ version, published: version, protocols: [], platforms: [] })),
      warnings: Object.entries(bound).flatMap(([version, each]) => describeConflicts(`${this.module}`, version, each)),
      asOf: tags.asOf,
      refresh: tags.refresh,
    };
  }

  noteWithheld(withheld: readonly Withheld[]): void {
    const { logger, loggedAsHeld } = this.parts;
    for (const { version, reason } of selectHeld(withheld)) {
      const module = `${this.module} ${version}`;
      if (!loggedAsHeld.has(module))
        logger.info('the cooldown holds back a version of an own module', { module, reason });
      loggedAsHeld.set(module, true);
    }
  }

  isCurrent({ refresh = 0 }: VersionList): boolean {
    return refresh >= this.parts.refreshes.lastFor(this.repository.address);
  }

  async location({ version }: ListedVersion): Promise<BoundLocation> {
    // A listed version has no binding only if it has just been purged.
    const binding =
      (await this.parts.bindings.read(this.module.path))[version] ?? (await this.bindVersions(0)).bound[version];
    if (!binding) throw new LarderError('NOT_FOUND', `${this.repository.address} has no tag for ${version}`);
    const git = this.templates.repositoryOf(this.module).href;
    const { tag, commit, date, directory } = binding;
    return { source: { git, ref: commit }, subdir: directory, binding: { tag, commit, date } };
  }

  async describe(version: Version): Promise<VersionFacts> {
    const binding = (await this.parts.bindings.read(this.module.path))[version];
    if (!binding) return {};
    return { commit: binding.commit, warnings: describeConflicts(`${this.module}`, version, binding) };
  }

  async fetchFiles({ source, subdir }: ModulePackage, workspace: Workspace, version: Version): Promise<Layout> {
    const { config, upstreamClient: client, parsers: workers, logger } = this.parts;
    const hosts = config.git;
    const { repository, module } = this;
    const commit = 'git' in source ? source.ref : undefined;
    const revision = commit && (await repository.findRevision(commit));
    if (!revision) {
      const message = `${repository.address} no longer has the commit ${commit} that this version of ${module} is bound to`;
      throw new LarderError('INTEGRITY', message, {
        hint: 'push it again, or accept its tag with larder purge --rebind',
      });
    }
    // Anyone with push access can name any repository as a submodule, so use the rights of a private registry.
    const rightsFor = (url: URL): Rights =>
      rightsOf({ hostname: module.hostname, privateNetwork: Object.hasOwn(hosts, url.host) }, hosts, url);
    const openSubmodule = (url: URL, ref: string | undefined): Promise<Revision> =>
      fetchRevision(url, ref, { ...workspace, hosts, client, rightsFor });
    const warn = (message: string, fields: object): void => {
      logger.warn(message, { module: `${module} ${version}`, ...fields });
    };
    const { include = [] } = this.templates.settings;
    const inGit = { url: repository.url, revision, directory: subdir, include, openSubmodule, workers, warn };
    const layout = await checkOutModule(inGit, workspace);
    await this.confirmBinding(version, revision.commit);
    return layout;
  }

  /**
   * Keeps a location that was cached before a `purge --rebind` from making a package of the old commit. Bindings that
   * cannot be read count as unchanged, because no purge can end them meanwhile.
   * @throws NOT_FOUND unless the version is still bound to the commit
   */
  private async confirmBinding(version: Version, commit: string): Promise<void> {
    const bound = await this.parts.bindings.read(this.module.path).catch(() => undefined);
    if (!bound || bound[version]?.commit === commit) return;
    const message = `${this.module} ${version} is no longer bound to commit ${shortCommit(commit)}`;
    throw new LarderError('NOT_FOUND', message, { hint: 'try again' });
  }

  /**
   * Reads the tags of the module, and binds new versions.
   * @param newerThan as for `TagLists.read`
   * @throws NOT_FOUND when it has no version; STORAGE, and what git throws
   */
  private async bindVersions(newerThan: number): Promise<BoundTags> {
    const { bindings, refreshes } = this.parts;
    const { module, repository, templates } = this;
    let bound = await bindings.read(module.path);
    let tags = await this.readTags(newerThan, bound);
    const own = tags.of(templates, module);
    if (own.length === 0)
      tags = await this.readTags(Date.now() - this.parts.timing.incompleteMs, bound); // its first tag may be new
    else if (own.some(({ parsed }) => !bound[parsed.version])) {
      // Another replica may just have purged the version, which must not be bound to its old commit again.
      await refreshes.read();
      if (tags.refresh < refreshes.lastFor(repository.address)) tags = await this.readTags(0, bound);
    }
    const candidates = await this.listCandidates(tags, bound);
    if (candidates.length === 0 && Object.keys(bound).length === 0) throw this.noVersion(tags);
    if (JSON.stringify(bind(bound, candidates)) !== JSON.stringify(bound)) {
      const before = bound;
      // A version that has been purged since the first read waits for the next fetch.
      const select = (stored: Bound) => candidates.filter(({ version }) => stored[version] || !before[version]);
      bound = await bindings.update(module.path, (stored) => bind(stored, select(stored)));
    }
    if (candidates.length === 0) throw this.noVersion(tags);
    return { tags, bound, versions: [...new Set(candidates.map(({ version }) => version))] };
  }

  /**
   * Git hosts also report "not found" for a repository that the token may not read. So that error counts as NOT_FOUND
   * only for a module that has a repository of its own and no bound version. Otherwise it is UPSTREAM_REFUSED.
   */
  private async readTags(newerThan: number, bound: Bound): Promise<TagList> {
    const { repository, templates, module } = this;
    try {
      return await this.parts.tagLists.read(repository, newerThan);
    } catch (cause) {
      if (!hasCode(cause, 'NOT_FOUND')) throw cause;
      const message = `${repository.address} does not exist, or the mirror may not read it`;
      const hint = `check the name, and the credentials under git.${templates.host}`;
      if (templates.monorepo) throw new LarderError('UPSTREAM_REFUSED', message, { hint, cause });
      if (Object.keys(bound).length === 0) throw new LarderError('NOT_FOUND', message, { hint, cause });
      const ifGone = `if it is gone, run larder purge --rebind ${module}`;
      throw new LarderError('UPSTREAM_REFUSED', message, { hint: `${hint}; ${ifGone}`, cause });
    }
  }

  /** Lists the tags of the module, without new ones whose commit lacks its directory. */
  private async listCandidates(tags: TagList, bound: Bound): Promise<Candidate[]> {
    const { templates, module } = this;
    const all = tags.of(templates, module).map(({ name: tag, commit, date, parsed }) => {
      const directory = templates.directoryOf({ ...module, ...parsed });
      return { version: parsed.version, tag, commit, date, directory };
    });
    const unbound = all.filter(({ version }) => !bound[version]);
    const found = await this.repository.findDirectories(unbound);
    const spellings = new Map(unbound.map((candidate, index) => [candidate, found[index]]));
    return all.flatMap((candidate) => {
      const directory = bound[candidate.version]?.directory ?? spellings.get(candidate);
      return directory === undefined ? [] : { ...candidate, directory };
    });
  }

  private noVersion(tags: TagList): LarderError {
    const { repository, templates, module } = this;
    const hasTags = tags.of(templates, module).length > 0;
    const where = hasTags ? ` with the directory ${templates.directoryOf(module)}` : '';
    return new LarderError('NOT_FOUND', `${repository.address} has no tag ${templates.describeTags(module)}${where}`);
  }
}
