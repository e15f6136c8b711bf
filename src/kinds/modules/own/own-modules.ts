import { LRUCache } from 'lru-cache';
import { Module } from '../../../address/address.ts';
import { newestRelease, type Version } from '../../../address/version.ts';
import type { Background } from '../../../common/background.ts';
import { explain, LarderError } from '../../../common/errors.ts';
import { remember, upTo } from '../../../common/remember.ts';
import type { Content } from '../../../storage/layout.ts';
import type { SharedParts } from '../../kind.ts';
import type { MirroredRepository } from '../../repositories/mirrored-repository.ts';
import type { Repositories } from '../../repositories/repositories.ts';
import { type Bindings, type Bound, describeConflicts } from './bindings.ts';
import { type GitOriginParts, ModuleInGit } from './origin.ts';
import { Refreshes } from './refreshes.ts';
import { TagLists } from './tag-lists.ts';
import { findTaggedModules, MonorepoModules } from './tagged-modules.ts';
import { readTemplates, type Templates } from './templates.ts';

/** The check reads only memory, so it can be frequent. */
const NOTICE_EVERY_MS = 200;

/** The newest version of an own module, and the date of its tag in milliseconds since the epoch. */
interface NewestTag {
  readonly address: string;
  readonly version: Version;
  readonly date: number;
}

/** The modules that this mirror makes from the tags of git repositories. Their addresses are those from `OwnNamespaces.resolve`. */
export class OwnModules {
  private readonly templates: ReadonlyMap<string, Templates>;
  private readonly parts: SharedParts & GitOriginParts;
  private readonly monorepos = new Map<string, MonorepoModules>();

  /** @param hostname in the addresses of the modules */
  constructor(
    parts: SharedParts,
    private readonly repositories: Repositories,
    bindings: Bindings,
    readonly hostname: string,
  ) {
    const { config, stateStore, timing } = parts;
    this.templates = readTemplates(config.modules);
    const refreshes = new Refreshes(stateStore);
    const tagLists = new TagLists(refreshes, config.freshness.versions, timing.incompleteMs);
    this.parts = { ...parts, bindings, refreshes, tagLists, loggedAsHeld: new LRUCache(upTo(10_000)) };
  }

  /** Clears cached "not found" results after a refresh request at any replica: a module may have its first tag now. */
  start(background: Background): void {
    const { refreshes } = this.parts;
    let isSame = refreshes.watch();
    background.every('noticing refresh requests', NOTICE_EVERY_MS, () => {
      if (isSame()) return;
      isSame = refreshes.watch();
      this.parts.views.forMaintenance().metadata.forgetAbsent();
    });
  }

  /** @throws NOT_FOUND for a name that no module of the namespace can have */
  originOf(module: Module): ModuleInGit {
    const templates = this.templates.get(module.namespace);
    if (module.hostname === this.hostname && templates?.admits(module))
      return new ModuleInGit(this.parts, module, templates, this.open(templates.repositoryOf(module)));
    const reason = templates?.explainRefusal(module);
    throw new LarderError('NOT_FOUND', `there is no own module ${module}${reason ? `; ${reason}` : ''}`);
  }

  /** Returns the repositories of own modules that have the path of a URL. A webhook may know its host by another name. */
  findRepositories(url: URL, isWanted: (namespace: string) => boolean): MirroredRepository[] {
    const found = Array.from(this.templates, ([name, each]) => (isWanted(name) && each.findRepository(url)) || []);
    return found.flat().map((each) => this.open(each));
  }

  /** Lists the repositories that have all modules of a namespace. */
  listMonorepos(isWanted: (namespace: string) => boolean): MirroredRepository[] {
    return [...this.templates].flatMap(([name, { monorepo }]) =>
      monorepo && isWanted(name) ? this.open(monorepo) : [],
    );
  }

  /**
   * Makes all replicas fetch repositories again before they list a module in them.
   * @param repositories their addresses; by default all
   * @throws STORAGE
   */
  async expire(repositories?: readonly string[]): Promise<void> {
    await this.parts.refreshes.request(repositories);
    this.parts.views.forMaintenance().metadata.forgetAbsent();
  }

  /**
   * Fetches the tags of a repository, unless that has been done since `expire`. Returns a warning if it is a monorepo
   * that has tags, and none of them fits a namespace.
   * @throws what git throws
   */
  async fetch(repository: MirroredRepository): Promise<string[]> {
    const tags = await this.parts.tagLists.read(repository);
    const { address } = repository;
    const own = [...this.templates.values()].filter(
      ({ monorepo }) => monorepo && this.open(monorepo).address === address,
    );
    const examples = own.map((templates) => tags.findUnfitting(templates));
    if (own.length === 0 || examples.includes(undefined)) return [];
    const forms = own.map(({ settings }) => settings.tag).join(' or ');
    const example = JSON.stringify(examples[0]?.slice(0, 100));
    const warning = `no tag of ${address} fits ${forms}; one of them is ${example}; correct the setting tag`;
    this.parts.logger.warn('no tag of a repository of own modules fits', { warning });
    return [warning];
  }

  /** Lists the modules that have a bound version, and that the settings still describe. @throws STORAGE */
  async listKnown(): Promise<{ module: Module; repository: MirroredRepository }[]> {
    const { known } = await this.readKnown();
    return known.map(({ module }) => ({ module, repository: this.originOf(module).repository }));
  }

  /**
   * Lists the modules of the wanted namespaces for the search: those in the tags of each monorepo, and those with a bound
   * version. A git host does not list its repositories, so a module with a repository of its own is found only once a
   * webhook or a request has named it.
   * @param withReasons whether a warning may quote the error, which can name the repository
   * @throws STORAGE
   */
  async listTagged(
    isWanted: (namespace: string) => boolean,
    { withReasons }: { withReasons: boolean },
  ): Promise<{ modules: NewestTag[]; warnings: string[] }> {
    const wanted = [...this.templates].filter(([namespace]) => isWanted(namespace));
    if (wanted.length === 0) return { modules: [], warnings: [] };
    const modules = new Map<string, NewestTag>();
    const { known, failures } = await this.readKnown();
    const warnings = withReasons ? failures.map(explain) : [];
    if (!withReasons && failures.length > 0)
      warnings.push('Own modules may be missing: a stored record cannot be read');
    for (const { module, bound } of known.filter(({ module }) => isWanted(module.namespace))) {
      const [address, version = ''] = [`${module}`, newestRelease(Object.keys(bound))];
      modules.set(address, { address, version, date: bound[version]?.date ?? 0 });
    }
    const addMonorepo = async ([namespace, templates]: [string, Templates]): Promise<void> => {
      const { monorepo } = templates;
      if (!monorepo) return;
      const { tagLists, timing } = this.parts;
      const create = () => new MonorepoModules(templates, () => this.open(monorepo), tagLists, timing.incompleteMs);
      const { modules: tagged, problem } = await remember(this.monorepos, namespace, create).read();
      for (const { name, system, version, date } of tagged) {
        const address = [this.hostname, namespace, name, system].join('/');
        modules.set(address, { address, version, date });
      }
      const reason = withReasons ? problem : 'the tags of its repository could not be read yet';
      if (problem) warnings.push(`New modules of the namespace ${namespace} may be missing: ${reason}`);
    };
    await Promise.all(wanted.map(addMonorepo));
    return { modules: [...modules.values()], warnings };
  }

  /** Lists the modules of a repository that a webhook names, unless it is a monorepo. @throws what git throws */
  async findPushed(url: URL, isWanted: (namespace: string) => boolean): Promise<Module[]> {
    const modules: Module[] = [];
    for (const [namespace, templates] of this.templates) {
      const found = isWanted(namespace) && !templates.monorepo && templates.findRepository(url);
      if (!found) continue;
      const repository = this.open(found);
      const tagged = await findTaggedModules(templates, repository, await this.parts.tagLists.read(repository));
      modules.push(...tagged.map(({ name, system }) => Module.parse(this.hostname, namespace, name, system)));
    }
    return modules;
  }

  /** Lists all bound versions. @throws STORAGE */
  async listBound(): Promise<Content[]> {
    return (await this.readKnown()).known.flatMap(({ module, bound }) =>
      Object.keys(bound).map((version): Content => ({ kind: 'module', address: `${module}`, version })),
    );
  }

  /** Lets versions be bound again, to the commits that their tags have now. @param versions from `listBound` @throws STORAGE */
  async unbind(versions: readonly Content[]): Promise<void> {
    const byAddress = new Map<string, string[]>();
    for (const { address, version } of versions) remember(byAddress, address, () => []).push(version);
    if (byAddress.size === 0) return;
    const known = (await this.listKnown()).filter(({ module }) => byAddress.has(`${module}`));
    if (known.length === 0) return;
    const repositories = known.map(({ repository }) => repository.address);
    await this.expire(repositories); // so that no replica binds from tags that it has fetched earlier
    for (const { module } of known) await this.parts.bindings.remove(module.path, byAddress.get(`${module}`) ?? []);
    await this.expire(repositories); // for lists that were made meanwhile, which report the old conflicts
  }

  /** Lists the tags that disagree with a binding, and the bindings that cannot be read. */
  async listWarnings(): Promise<string[]> {
    try {
      const { known, failures } = await this.readKnown();
      const conflicts = known.flatMap(({ module, bound }) =>
        Object.entries(bound).flatMap(([version, binding]) => describeConflicts(`${module}`, version, binding)),
      );
      return [...failures.map(explain), ...conflicts.sort()];
    } catch (error) {
      return [`it is not known whether tags of own modules have moved: ${explain(error)}`];
    }
  }

  private async readKnown(): Promise<{ known: { module: Module; bound: Bound }[]; failures: unknown[] }> {
    const { modules, failures } = await this.parts.bindings.readAll();
    const known = [...modules].flatMap(([path, bound]) => {
      const [namespace = '', name = '', system = ''] = path.split('/');
      const isKnown = this.templates.get(namespace)?.admits({ name, system }) && Object.keys(bound).length > 0;
      return isKnown ? [{ module: Module.parse(this.hostname, namespace, name, system), bound }] : [];
    });
    return { known, failures };
  }

  /** No rule about cloning applies, because clients get only packages. */
  private open(url: URL): MirroredRepository {
    return this.repositories.open(url, this.parts.views.forMaintenance());
  }
}
