import { posix } from 'node:path';
import type { Platform } from '../address/address.ts';
import { Cli } from '../address/cli.ts';
import { explain } from '../common/errors.ts';
import type { Mirror } from '../kinds/mirrors.ts';
import type { Client } from '../policy/identity/client.ts';
import { OwnNamespaces } from '../policy/rules/own-namespaces.ts';
import type { Config } from '../settings/schema.ts';
import { LOCK_FILE } from '../terraform/file-kinds.ts';
import { FileTree } from '../terraform/file-tree.ts';
import { CLI_NAMES, type CliName, type ConfigFile, problemOf } from '../terraform/input.ts';
import { type Coverage, LIST_KINDS, type ListKind, type Needs } from '../terraform/needs.ts';
import { filesOf, findRoots, findUnread } from '../terraform/roots.ts';
import { DEFAULT_HOSTS, parseProviderSource } from '../terraform/sources.ts';
import { Parser, type Workers } from '../terraform/syntax/parser.ts';
import { generateStacks } from '../terraform/terragrunt/terragrunt-stack.ts';
import { isWarmList, type ListEntry, normalizeEntry, type WarmList } from '../terraform/warm-list.ts';
import { Findings, type OnItem, type StoreItem } from './findings.ts';
import { Init, type InitContext } from './init.ts';
import { Programs } from './programs.ts';
import { ReadPaths } from './read-paths.ts';
import type { JobNeeds, Recording } from './recorded.ts';
import { Resolver } from './resolver.ts';
import { VersionChoices } from './version-choices.ts';

/** The parts of the server that every plan needs. */
export interface Planning {
  readonly workers: Workers;
  readonly config: Pick<Config, 'warm' | 'modules' | 'providers' | 'upstreams' | 'clis' | 'tools' | 'publicUrl'>;
}

export interface PlanOptions extends Planning {
  /** The client that the plan is made for. */
  readonly client: Client;
  readonly mirror: Mirror;
  readonly signal: AbortSignal;
  /** Whether to compare the hashes of lock files with what is stored. */
  readonly comparesHashes?: boolean;
  /** For a sealed view of an open mirror: whether to add the unstored versions that clients would choose in an outage. */
  readonly checksOutage?: boolean;
  /** Receives the progress as text, such as `12 of 200 directories read`. */
  readonly onProgress?: (text: string) => void;
  /** Stores the modules that have to be read, for a job that shows its downloads. */
  readonly store?: StoreItem;
  /** Receives what the request needs, before any version is chosen. */
  readonly recording?: Recording;
}

const CLI_OF_CLIENT = { terraform: Cli.TERRAFORM, opentofu: Cli.TOFU };

const BOTH_CLIENTS =
  'it is not known whether you use Terraform or OpenTofu, so both registries are covered; to cover only one, choose a client or set warm.client';

/**
 * Finds what a job would download, in the versions that `init` and version managers would choose. Fetches modules, to read what they need.
 * @param onItem is called for each item as soon as it is known
 * @throws the reason of the signal
 */
export async function plan(needs: JobNeeds, options: PlanOptions, onItem: OnItem): Promise<Coverage> {
  const findings = new Findings(onItem);
  if (needs.recorded) return new Planner(needs, options, findings).replay(needs.recorded);
  const lists = await readLists(needs, options);
  const platforms = needs.platforms?.length ? needs.platforms : lists.flatMap((list) => list.platforms);
  const planner = new Planner({ ...needs, platforms }, options, findings);
  const tree = new FileTree(needs.files ?? []);
  const opened = await planner.addRoots(tree);
  await planner.addSingleFiles(tree);
  for (const { path, entries, problems } of lists) {
    const file = path === undefined ? undefined : tree.find(posix.normalize(path));
    if (file && opened.has(file)) continue; // it is not a warm list, but data that Terragrunt's `file()` reads
    findings.report(problems);
    await planner.addList(entries);
  }
  options.signal.throwIfAborted();
  return planner.finish();
}

/** Reads the entries in the request's own fields, and the warm lists among its files. */
async function readLists(needs: Needs, { workers, signal }: PlanOptions): Promise<(WarmList & { path?: string })[]> {
  const entries = LIST_KINDS.flatMap((kind) =>
    (needs[kind] ?? []).map((text, index) => ({ kind, text: normalizeEntry(text), file: kind, line: index + 1 })),
  );
  const own: WarmList = { entries, platforms: [], problems: [] };
  const lists: (WarmList & { path?: string })[] = [own];
  for (const file of needs.files?.filter(isWarmList) ?? []) {
    try {
      lists.push({ path: file.path, ...(await workers.run('readWarmList', file, { signal, background: true })) });
    } catch (error) {
      signal.throwIfAborted();
      own.problems.push(problemOf(file.path, error));
    }
  }
  return lists;
}

class Planner {
  private readonly clients = new Set<CliName>();
  /** Whether both clients are covered only because nothing says which one is used. */
  private isClientUnknown = false;
  private readonly platforms: readonly Platform[];
  private readonly context: InitContext;
  private readonly programs: Programs;

  constructor(
    private readonly needs: Needs,
    private readonly options: PlanOptions,
    private readonly findings: Findings,
  ) {
    const { config, mirror, signal, workers, comparesHashes = false, checksOutage = false } = options;
    const named = [needs.platforms, config.warm.platforms].find((platforms) => platforms?.length);
    this.platforms = [...new Set(named ?? [needs.ownPlatform ?? 'linux_amd64'])];
    const parser = new Parser(workers, signal);
    const choices = new VersionChoices({ mirror, checksOutage, note: (text) => findings.note(text) });
    const resolver = new Resolver(mirror, choices, parser, this.platforms, signal, options.store);
    const ownNamespaces = new OwnNamespaces(config);
    this.context = {
      parser,
      resolver,
      findings,
      readPaths: new ReadPaths(findings),
      comparesHashes,
      registriesByName: registriesByName(config, ownNamespaces),
      ownNamespaces,
      reached: new Set(),
      recording: options.recording,
    };
    this.programs = new Programs(this.context, config, options.client);
  }

  /** Adds what root modules, units and stacks need. Returns the files that Terragrunt would open. */
  async addRoots(tree: FileTree): Promise<ReadonlySet<ConfigFile>> {
    const { context, findings } = this;
    const { onProgress } = this.options;
    const onDirectory = (index: number): void => onProgress?.(`${index} of ${tree.directories.size} directories read`);
    const stacks = await generateStacks(tree, context.parser, (address, directory) =>
      new Init(context, 'opentofu', directory).fetchForStack(address),
    );
    findings.report(stacks.problems);
    await this.programs.read(tree);
    const roots = await findRoots(tree, context.parser, stacks, onDirectory, (cli, directory) =>
      this.programs.isChosen(CLI_OF_CLIENT[cli], directory),
    );
    for (const [index, { directory, clients, unit, isChild }] of roots.entries()) {
      onProgress?.(`${index} of ${roots.length} modules followed`);
      if (isChild && context.reached.has(directory)) continue;
      this.programs.addRoot(directory);
      for (const cli of this.chooseClients(clients)) await new Init(context, cli, directory).run(tree, unit);
    }
    const opened = new Set([...stacks.opened.flat(), ...roots.flatMap(({ unit }) => unit?.opened ?? [])]);
    findings.report(findUnread(tree, roots, opened, (text) => findings.note(text)));
    return opened;
  }

  /** Adds the needs of version files, of tflint's configurations, and of lock files with another name than `.terraform.lock.hcl`. */
  async addSingleFiles(tree: FileTree): Promise<void> {
    for (const files of tree.directories.values()) {
      await this.context.parser.pause();
      for (const file of filesOf(files, 'lock').filter((file) => file !== files.get(LOCK_FILE))) {
        const told = CLI_NAMES.filter((cli) => file.text.includes(DEFAULT_HOSTS[cli]));
        for (const cli of this.chooseClients(told)) await new Init(this.context, cli, file.path).addLocked(file, true);
      }
    }
    await this.programs.addWanted(tree);
  }

  /** Adds the providers, modules, CLIs and tools that are listed explicitly, in a warm list or in the request. */
  async addList(entries: readonly ListEntry[]): Promise<void> {
    const add: Record<ListKind, (source: string, constraints: string) => Promise<void>> = {
      providers: (source, constraints) => this.addListed('providers', source, constraints),
      modules: (source, constraints) => this.addListed('modules', source, constraints),
      clis: (name, constraints) => this.programs.addCli(name, constraints),
      tools: (name, version) => this.programs.addTool(name, version),
    };
    for (const { kind, text, file, line } of entries) {
      await this.context.parser.pause();
      const [, source = '', constraints = ''] = /^(\S*)\s*(.*)/s.exec(text) ?? [];
      try {
        await add[kind](source, constraints);
      } catch (error) {
        this.findings.report([{ file, line, message: explain(error) }]);
      }
    }
  }

  /** Adds the needs that an earlier run of the job has recorded, and returns the coverage. */
  async replay({ inits, programs, problems, notes }: Recording): Promise<Coverage> {
    const { context, findings } = this;
    findings.report(problems);
    for (const note of notes) findings.notes.add(note);
    for (const init of inits) {
      this.clients.add(init.client);
      await new Init(context, init.client, init.directory).replay(init);
    }
    for (const program of programs) {
      await this.programs
        .replay(program)
        .catch((error) => findings.report([{ file: program.kind, message: explain(error) }]));
    }
    this.options.signal.throwIfAborted();
    return this.finish();
  }

  finish(): Coverage {
    const { findings, platforms, programs } = this;
    // A request that needs nothing probably names the wrong files.
    if (findings.isEmpty && !programs.hasFiles)
      findings.report([{ file: '.', message: 'no provider and no module is needed here: are these the right files?' }]);
    if (this.isClientUnknown && CLI_NAMES.every((cli) => findings.hasItemAt(DEFAULT_HOSTS[cli])))
      findings.notes.add(BOTH_CLIENTS);
    // A CLI that is only installed counts as a client only if there is no other: no configuration was checked for it.
    const installed = CLI_NAMES.filter((cli) => programs.clis.has(CLI_OF_CLIENT[cli].name));
    if (this.clients.size === 0) for (const cli of installed) this.clients.add(cli);
    if (this.clients.size === 0) this.chooseClients([]);
    const clients = CLI_NAMES.filter((cli) => this.clients.has(cli));
    return {
      clients,
      platforms,
      problems: findings.problems,
      notes: [...findings.notes, ...findings.slowLockFiles.notes],
    };
  }

  private async addListed(kind: 'providers' | 'modules', source: string, constraints: string): Promise<void> {
    const told = CLI_NAMES.filter((cli) => source.startsWith(`${DEFAULT_HOSTS[cli]}/`));
    for (const cli of this.chooseClients(told)) {
      const init = new Init(this.context, cli);
      const provider = kind === 'providers' && parseProviderSource(source, cli);
      if (provider) await init.addProvider(provider, constraints);
      if (kind === 'modules') await init.addModule(source, constraints);
    }
  }

  /** Returns the clients to cover, and records them for the result. @param told the clients that the files point to */
  private chooseClients(told: readonly CliName[]): readonly CliName[] {
    const { warm, upstreams } = this.options.config;
    const named = this.needs.client ?? warm.client;
    const mirrored = CLI_NAMES.filter((cli) => Object.hasOwn(upstreams.hosts, DEFAULT_HOSTS[cli]));
    const clients = named ? [named] : ([told, mirrored].find(({ length }) => length > 0) ?? CLI_NAMES);
    if (clients !== told && clients.length > 1) this.isClientUnknown = true;
    for (const cli of clients) this.clients.add(cli);
    return clients;
  }
}

function registriesByName(config: Planning['config'], { hostname: own }: OwnNamespaces): Map<string, string> {
  const { warm, upstreams, publicUrl } = config;
  // With own namespaces, the registry behind a name of the mirror depends on the namespace.
  const names = ['', ...warm.mirrorNames, ...(own ? [own] : []), ...(publicUrl ? [new URL(publicUrl).host] : [])];
  return new Map(names.map((name) => [name, Object.hasOwn(upstreams.hosts, name) ? name : (own ?? upstreams.default)]));
}
