import { posix } from 'node:path';
import { Module } from '../address/address.ts';
import type { Program } from '../address/archive.ts';
import { newestOf } from '../address/version.ts';
import { explain, hasCode, LarderError } from '../common/errors.ts';
import type { OwnNamespaces } from '../policy/rules/own-namespaces.ts';
import { type Inputs, readModule } from '../terraform/configuration.ts';
import { cannotEvaluate } from '../terraform/evaluate/values.ts';
import { kindOf, LOCK_FILE } from '../terraform/file-kinds.ts';
import type { FileTree, Place } from '../terraform/file-tree.ts';
import type { CliName, ConfigFile } from '../terraform/input.ts';
import { RequiredProviders, rootInputs } from '../terraform/root-files.ts';
import { filesOf } from '../terraform/roots.ts';
import { isLocal, parseModuleSource, parseProviderAddress } from '../terraform/sources.ts';
import type { Parser } from '../terraform/syntax/parser.ts';
import {
  keptFromRegistry,
  parseRegistrySource,
  type Unit,
  workingDirectory,
} from '../terraform/terragrunt/terragrunt.ts';
import { notAmongFiles } from '../terraform/terragrunt/terragrunt-file.ts';
import type { Copied } from '../terraform/terragrunt/terragrunt-stack.ts';
import { type Findings, unavailable } from './findings.ts';
import type { ReadPaths } from './read-paths.ts';
import { type RecordedInit, type Recording, WITHOUT_FILES } from './recorded.ts';
import type { Resolver } from './resolver.ts';

/** What all simulated runs of `init` in one plan share. */
export interface InitContext {
  readonly parser: Parser;
  readonly resolver: Resolver;
  readonly findings: Findings;
  readonly readPaths: ReadPaths;
  /** The registries behind the hostnames that lead to the mirror. The empty name is that of `tfr:///`. */
  readonly registriesByName: ReadonlyMap<string, string>;
  readonly ownNamespaces: OwnNamespaces;
  /** Whether stored archives are checked as `init` does: against the hashes in lock files, and for a signed SHA256SUMS. */
  readonly comparesHashes: boolean;
  /** Collects the directories of the modules that any run has read. */
  readonly reached: Set<string>;
  readonly recording: Recording | undefined;
}

const REMOTE_STATE = 'remote state is not read, and may need further providers; a lock file would name them';
const VARIABLES = 'a source or a version depends on a variable; values from -var and TF_VAR_ are not seen';

const MAX_DEPTH = 50;
const MAX_CALLS = 10_000;

/** Simulates one run of `init`, and adds what it would download to the findings. */
export class Init {
  private readonly providers: RequiredProviders;
  /** The modules that are not read a second time, because their needs do not depend on their inputs. */
  private readonly settled = new Set<string>();
  private readonly followed = new Set<string>();
  private calls = 0;
  /** Whether a remote state, or a module that was not read, may need more providers. */
  private mayNeedMore = false;
  private hasBackend = false;
  /** Where the backend `local` of the root module keeps the state. */
  private statePath: string | undefined;
  private readonly recorded: RecordedInit | undefined;

  /** @param root the directory in which `init` runs; empty for an entry of a list or an option */
  constructor(
    private readonly context: InitContext,
    private readonly cli: CliName,
    private readonly root = '',
  ) {
    this.providers = new RequiredProviders(cli);
    this.recorded = context.recording && { client: cli, directory: root, providers: [], modules: [] };
    if (this.recorded) context.recording?.inits.push(this.recorded);
  }

  /** Adds all that the root module or Terragrunt unit needs. */
  async run(request: FileTree, unit: Unit | undefined): Promise<void> {
    const { findings, parser } = this.context;
    const own = { tree: request, directory: this.root };
    const place = unit ? workingDirectory(unit, request, (await this.findSource(request, unit)) ?? own) : own;
    const files = place.tree.filesIn(place.directory);
    if (unit?.hasBackend || filesOf(files, 'module').length === 0) this.mayNeedMore = true;
    await this.follow(place, rootInputs(files, parser, unit), 0);
    findings.report(this.providers.addStates(files));
    if (!files.has(LOCK_FILE)) this.requireState(request);
    const hasRemoteState = unit?.hasBackend || (this.hasBackend && this.statePath === undefined);
    if (hasRemoteState && !files.has(LOCK_FILE)) findings.notes.add(REMOTE_STATE);
    await this.addLocked(files.get(LOCK_FILE), this.mayNeedMore);
    await this.addProviders();
  }

  /** Adds what an earlier run has recorded, and all that its modules need. */
  async replay({ providers, modules }: RecordedInit): Promise<void> {
    const unknown: Inputs = (name) => Promise.reject(cannotEvaluate(`var.${name}`, WITHOUT_FILES));
    for (const { source, constraints } of providers) this.providers.add(parseProviderAddress(source), constraints);
    for (const { source, constraints } of modules) {
      try {
        const place = await this.fetch(source, constraints);
        if (place) await this.follow(place, this.root ? unknown : undefined, 1);
      } catch (error) {
        this.report(this.root || 'modules', explain(error));
      }
    }
    await this.addProviders();
  }

  /** Adds a provider that no configuration requires, such as one of a warm list. */
  async addProvider(provider: Program, constraints: string): Promise<void> {
    this.providers.add(provider, constraints);
    await this.addProviders();
  }

  /** Adds a module that is not local, and what that module needs. @throws why the source cannot be checked */
  async addModule(source: string, constraints: string): Promise<void> {
    const place = await this.fetch(source, constraints);
    if (place) await this.follow(place, undefined, 1);
    await this.addProviders();
  }

  /** Adds the repository from which a Terragrunt stack copies a unit. Returns its files, if the mirror can serve it. */
  async fetchForStack(address: string): Promise<Copied | undefined> {
    const { item, subdir, read } = await this.context.resolver.repository(address);
    this.context.findings.add(item, this.root);
    const message = `the units of a stack with remote sources are not known: ${WITHOUT_FILES}`;
    this.context.recording?.problems.push({ file: this.root, message });
    return read && { tree: await read(), directory: posix.normalize(subdir) };
  }

  /** Applies a lock file. @param isAllNeeded whether entries are needed even if no configuration requires them */
  async addLocked(file: ConfigFile | undefined, isAllNeeded: boolean): Promise<void> {
    const { findings } = this.context;
    const { unused, problems } = this.providers.lock(file);
    findings.report(problems);
    for (const [address, entry] of this.context.comparesHashes ? this.providers.locked : []) {
      if (!isAllNeeded && !this.providers.byAddress.has(address)) continue;
      const path = `${file?.origin ?? file?.path}`;
      for (const item of await this.context.resolver.mismatches(entry, path)) findings.add(item, this.root);
      for (const platform of await this.context.resolver.platformsWithoutH1(entry))
        findings.slowLockFiles.add(path, platform);
    }
    for (const { provider, version } of unused) {
      await this.addArchives(provider, [version]).catch((error) => {
        const item = unavailable({ kind: 'provider', address: `${provider}`, version }, error);
        if (isAllNeeded || hasCode(error, 'UPSTREAM_UNREACHABLE')) findings.add(item, this.root);
        else
          findings.notes.add(`${file?.path}: ${provider} ${version} is not available, but only the lock file names it`);
      });
    }
  }

  /** Adds the archives of the providers that have been collected. */
  private async addProviders(): Promise<void> {
    for (const { provider, constraints } of this.providers.byAddress.values()) {
      await this.addArchives(provider, [...constraints]).catch((error) => {
        const item = unavailable({ kind: 'provider', address: `${provider}`, constraints: [...constraints] }, error);
        this.context.findings.add(item, this.root);
      });
    }
  }

  private async addArchives(provider: Program, constraints: string[]): Promise<void> {
    const { findings, parser, resolver, comparesHashes } = this.context;
    await parser.pause();
    this.recorded?.providers.push({ source: `${provider}`, constraints: constraints.join(', ') });
    const { version } = this.providers.locked.get(`${provider}`) ?? {};
    if (version && !newestOf([version], constraints)) {
      const hint = 'run init -upgrade, or change the constraints';
      throw new LarderError('INVALID_REQUEST', `the lock file has ${version}, which the constraints do not allow`, {
        hint,
      });
    }
    for (const item of await resolver.archives(provider, constraints, comparesHashes)) findings.add(item, this.root);
  }

  /** Collects the needs of a module, and of all modules that it calls. */
  private async follow({ tree, directory }: Place, inputs: Inputs | undefined, depth: number): Promise<void> {
    const { findings, parser, reached } = this.context;
    const id = posix.join(tree.name, directory);
    await parser.pause();
    if (this.settled.has(id)) return;
    this.calls += 1;
    if (depth > MAX_DEPTH || this.calls > MAX_CALLS) {
      const message = `the calls are over the limit of ${MAX_DEPTH} levels or ${MAX_CALLS.toLocaleString('en')} modules`;
      throw new LarderError('INVALID_REQUEST', message, { hint: 'does a module call itself?' });
    }
    reached.add(id);
    const isFirstCall = !this.followed.has(id);
    this.followed.add(id);
    let usesInputs = false;
    const { providers, modules, hasBackend, statePath, problems } = await readModule(tree.filesIn(directory), {
      cli: this.cli,
      tests: depth === 0,
      parser,
      inputs: async (name) => {
        usesInputs = true;
        return inputs?.(name);
      },
    });
    findings.report(problems);
    if (isFirstCall) this.context.readPaths.check({ tree, directory });
    if (depth === 0) {
      this.statePath = statePath;
      this.hasBackend = hasBackend;
    }
    if (problems.length > 0 || (hasBackend && depth === 0)) this.mayNeedMore = true;
    for (const { provider, constraints } of providers) this.providers.add(provider, constraints);
    for (const { file, name, source, version, inputs } of modules) {
      try {
        const place = isLocal(source) ? enter({ tree, directory }, source) : await this.fetch(source, version);
        if (place) await this.follow(place, inputs, depth + 1);
      } catch (error) {
        this.report(file, `module "${name}": ${explain(error)}`);
      }
    }
    if (!usesInputs) this.settled.add(id);
    else if (depth === 0) findings.notes.add(VARIABLES);
  }

  /**
   * Adds the package of a module. Returns the module's directory in it, if the mirror can serve the package.
   * @param unit the file of the Terragrunt unit, if the source is its `tfr://` address
   */
  private async fetch(source: string, constraints: string, unit?: string): Promise<Place | undefined> {
    const { findings, parser, resolver } = this.context;
    await parser.pause();
    const parsed = parseModuleSource(source, this.cli);
    const {
      item,
      outageGaps = [],
      subdir,
      read,
    } = parsed ? await resolver.module(this.atRegistry(parsed.module), constraints) : await resolver.repository(source);
    for (const each of [item, ...outageGaps]) findings.add(each, this.root);
    const address = parsed ? [parsed.module, parsed.subdir].filter(Boolean).join('//') : withOnlyRef(source);
    this.recorded?.modules.push({ source: address, constraints });
    if (read) {
      const place = { tree: await read(), directory: subdir };
      return enter(unit === undefined ? place : keptFromRegistry(place, unit), parsed?.subdir ?? '');
    }
    this.mayNeedMore = true;
  }

  /** Returns the address of a module at its registry, also when it is written with a name of the mirror. */
  private atRegistry({ hostname, path }: Module): Module {
    const { registriesByName, ownNamespaces } = this.context;
    return ownNamespaces.resolve(Module.at(`${registriesByName.get(hostname) ?? hostname}/${path}`));
  }

  /** Adds the module that is the `source` of a Terragrunt unit. Returns the module's directory, if that is known. */
  private async findSource(request: FileTree, { file, source, problems }: Unit): Promise<Place | undefined> {
    const { findings, registriesByName } = this.context;
    for (const problem of problems) findings.report([problem], problem.file === file.path ? undefined : this.root);
    if (problems.length > 0) this.mayNeedMore = true;
    if (!source) return undefined;
    try {
      if ('directory' in source) return enter({ tree: request, directory: source.directory }, '');
      const inRegistry = parseRegistrySource(source.address);
      if (!inRegistry) return await this.fetch(source.address, '');
      const { hostname, path, version } = inRegistry;
      if (!registriesByName.has(hostname)) {
        const fix = 'write tfr:///, or add the name to warm.mirrorNames if your DNS leads it to this mirror';
        this.report(file.path, `source: Terragrunt asks ${hostname} itself, whatever host blocks say; ${fix}`);
      }
      return await this.fetch(`${registriesByName.get(hostname) ?? hostname}/${path}`, version, file.path);
    } catch (error) {
      this.report(file.path, `source: ${explain(error)}`);
    }
  }

  /** Reports the state file of a `local` backend as not checked, unless the command would have found and sent it. */
  private requireState(request: FileTree): void {
    const path = this.statePath;
    if (path === undefined || /^(?:\.\/)?[^/\\]+\.tfstate$/.test(path)) return;
    if (kindOf(path) === 'state' && request.find(request.resolve(this.root, path))) return;
    this.report(
      this.root,
      `the state ${path} is no .tfstate among the files; add a lock file, which covers its providers`,
    );
  }

  private report(file: string, message: string): void {
    this.mayNeedMore = true;
    this.context.findings.report([{ file, message }]);
  }
}

/** Returns the module that a relative path leads to. @throws NOT_FOUND, INVALID_REQUEST */
function enter({ tree, directory: from }: Place, path: string): Place {
  const directory = tree.resolve(from, path);
  const isTopOfPackage = tree.name !== '' && directory === '.'; // some packages have modules only in subdirectories
  if (isTopOfPackage || filesOf(tree.filesIn(directory), 'module', 'unit').length > 0) return { tree, directory };
  if (tree.name === '') throw notAmongFiles(directory);
  throw new LarderError('NOT_FOUND', `${posix.join(tree.name, directory)} is not among the files`);
}

/** Removes all parameters of a git source but `ref`, because `sshkey` is a secret. */
function withOnlyRef(source: string): string {
  const [address = '', query = ''] = source.split('?');
  const ref = query.split('&').find((parameter) => parameter.startsWith('ref='));
  return ref ? `${address}?${ref}` : address;
}
