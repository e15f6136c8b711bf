import { posix } from 'node:path';
import { list } from 'tar';
import { CLIS, Module, type Platform, type Provider } from '../address/address.ts';
import { newestOf, type Version } from '../address/version.ts';
import {
  type CliName,
  type ConfigFile,
  DEFAULT_HOSTS,
  isConfigFile,
  LOCK_FILE,
  type Problem,
  parseSource,
  type ReadBlocks,
  readModule,
  TEST_FILE,
} from '../configuration/configuration.ts';
import { type LockEntry, readLockFile } from '../configuration/lock-file.ts';
import { explain, hasCode, LarderError } from '../errors.ts';
import type { Mirror as ClientMirror } from '../mirror/mirror.ts';
import type { Download } from '../mirror/mirrored.ts';
import type { OpenFile } from '../storage/files.ts';
import { parseLocation } from '../upstream/module-source.ts';

/** What operators want to have: what configurations need, and what they list themselves. */
export interface Needs {
  readonly files?: readonly ConfigFile[] | undefined;
  /** `SOURCE` or `SOURCE CONSTRAINTS`, such as `hashicorp/aws ~> 5.0`. */
  readonly providers?: readonly string[] | undefined;
  readonly modules?: readonly string[] | undefined;
  /** Such as `terraform 1.11.4` or `tofu ~> 1.12.0`. */
  readonly clis?: readonly string[] | undefined;
  readonly platforms?: readonly Platform[] | undefined;
  /** Decides what `hashicorp/aws` means. By default, lock files and `.tofu` files tell. */
  readonly client?: CliName | undefined;
}

/** A file that `init` downloads. */
export interface Item {
  /** Such as `registry.terraform.io/hashicorp/aws 5.1.0 linux_amd64`. */
  readonly name: string;
  /** Whether planning has stored it. */
  readonly isNew?: boolean;
  /** Rejects when the mirror cannot have it. */
  find(): Promise<Download>;
}

export interface Mirror extends ClientMirror {
  readonly readBlocks: ReadBlocks;
}

/** The files of a request or of a module's package, by directory. */
type Directories = ReadonlyMap<string, readonly ConfigFile[]>;

/** A root module and everything that it calls, for which `init` chooses one version of each provider. */
interface Tree {
  readonly client: CliName;
  readonly providers: Map<string, { provider: Provider; constraints: Set<string> }>;
  readonly visited: Set<string>;
}

/**
 * Finds what `init` would download, in the versions that it would choose. Fetches modules, to read what they need.
 * @param onItem is called once for each item, as soon as it is known
 * @returns what in the request cannot be read or served
 */
export async function plan(needs: Needs, mirror: Mirror, onItem: (item: Item) => void): Promise<Problem[]> {
  const planner = new Planner(needs, mirror, onItem);
  await planner.addFiles(groupFiles(needs.files ?? []));
  await planner.addList('providers', needs.providers);
  await planner.addList('modules', needs.modules);
  await planner.addList('clis', needs.clis);
  planner.expectItems();
  return [...planner.problems.values()];
}

class Planner {
  readonly problems = new Map<string, Problem>();
  private readonly names = new Set<string>();
  private readonly modules = new Map<string, ReturnType<typeof readModule>>();

  constructor(
    private readonly needs: Needs,
    private readonly mirror: Mirror,
    private readonly onItem: (item: Item) => void,
  ) {}

  /** Adds what each root module needs: each directory with a lock file, or that no other one calls. */
  async addFiles(directories: Directories): Promise<void> {
    const called = new Set<string>();
    const roots: { directory: string; client: CliName; locked: LockEntry[] | undefined }[] = [];
    for (const [directory, files] of directories) {
      const lockFile = files.find(({ path }) => posix.basename(path) === LOCK_FILE);
      const { entries, problems } = readLockFile(lockFile?.text ?? '');
      for (const problem of problems) this.report({ file: posix.join(directory, LOCK_FILE), ...problem });
      const client = this.needs.client ?? guessClient(files, entries);
      roots.push({ directory, client, locked: lockFile && entries });
      const options = { tests: false }; // which may run an example that calls the module itself
      const { requirements } = await this.read(directories, directory, client, options);
      for (const { source } of requirements.modules) if (isLocal(source)) called.add(resolve(directory, source));
    }
    for (const { directory, client, locked } of roots) {
      if (called.has(directory) && !locked) continue;
      const tree = this.createTree(client);
      for (const { provider, version } of locked ?? []) addRequirement(tree, provider, version);
      await this.follow(tree, directories, directory);
      await this.addProviders(tree);
    }
  }

  /** Adds what operators list themselves. */
  async addList(kind: 'providers' | 'modules' | 'clis', lines: readonly string[] = []): Promise<void> {
    for (const [index, line] of lines.entries()) {
      const [, source = '', constraints = ''] = /^(\S*)\s*(.*)/s.exec(line.trim()) ?? [];
      const tree = this.createTree('terraform');
      try {
        if (kind === 'modules') await this.addModule(tree, source, constraints);
        else addRequirement(tree, kind === 'clis' ? parseCli(source) : parseSource(source, tree.client), constraints);
      } catch (error) {
        this.report({ file: kind, line: index + 1, message: explain(error) });
      }
      await this.addProviders(tree);
    }
  }

  /** Reports a request that needs nothing, because it is rather a mistake. */
  expectItems(): void {
    if (this.names.size > 0 || this.problems.size > 0) return;
    this.report({ file: '.', message: 'no provider and no module is needed here: are these the right files?' });
  }

  private createTree(guess: CliName): Tree {
    return { client: this.needs.client ?? guess, providers: new Map(), visited: new Set() };
  }

  /**
   * Collects what a module and all that it calls need.
   * @param from the registry's module whose package it is in
   * @throws NOT_FOUND when the directory has no configuration
   */
  private async follow(tree: Tree, directories: Directories, directory: string, from = ''): Promise<void> {
    const place = posix.join(from, directory);
    if (!directories.has(directory)) throw new LarderError('NOT_FOUND', `${place} is not among the files`);
    if (tree.visited.has(place)) return;
    tree.visited.add(place);
    const { requirements, problems } = await this.read(directories, directory, tree.client, {
      from,
      tests: from === '',
    });
    for (const problem of problems) this.report({ ...problem, file: posix.join(from, problem.file) });
    for (const { provider, constraints } of requirements.providers) addRequirement(tree, provider, constraints);
    for (const { name, source, version } of requirements.modules) {
      try {
        if (isLocal(source)) await this.follow(tree, directories, resolve(directory, source), from);
        else await this.addModule(tree, source, version);
      } catch (error) {
        this.report({ file: place, message: `module "${name}": ${explain(error)}` });
      }
    }
  }

  /** Adds a module, and collects what it needs. @throws INVALID_ADDRESS or as `follow` */
  private async addModule(tree: Tree, source: string, constraints: string): Promise<void> {
    const parsed = parseModule(source, tree.client);
    if (!parsed) {
      const { name, directory, find } = findRepository(source, this.mirror);
      return this.addPackage(tree, name, directory, find);
    }
    const { module, subdir } = parsed;
    let name = `${module} ${constraints}`.trim();
    let directory = '';
    let find: Item['find'];
    try {
      const mirrored = this.mirror.openModule(module);
      const version = choose(module, (await mirrored.versions()).value.versions, [constraints]);
      name = `${module} ${version}`;
      const found = await mirrored.locate(version);
      if ('elsewhere' in found) throw new LarderError('NOT_FOUND', `no mirror can hold ${name}; clients fetch it`);
      directory = resolve(found.subdir, subdir);
      find = () => this.mirror.openModule(module).findVersion(version);
    } catch (error) {
      find = () => Promise.reject(error);
    }
    await this.addPackage(tree, name, directory, find);
  }

  /** Adds the files of a module, and collects what the module in a directory of them needs. @throws as `follow` */
  private async addPackage(tree: Tree, name: string, directory: string, find: Item['find']): Promise<void> {
    let directories: Directories;
    try {
      const download = await find();
      await download.store(); // so that others with the same package find it stored
      directories = await readPackage(await download.open());
      this.add({ name, isNew: download.size === undefined, find });
    } catch (error) {
      this.add({ name, find: () => Promise.reject(error) });
      return;
    }
    await this.follow(tree, directories, directory, name);
  }

  private async addProviders({ providers }: Tree): Promise<void> {
    const platforms = this.needs.platforms?.length ? this.needs.platforms : ['linux_amd64'];
    for (const { provider, constraints } of providers.values()) {
      try {
        const { value } = await this.mirror.openProvider(provider).versions();
        const version = choose(provider, value.versions, [...constraints]);
        for (const platform of platforms) {
          const find = async () => {
            const mirrored = this.mirror.openProvider(provider); // anew, because its answers have to come in time
            await mirrored.release(version, platform); // which clients need as well
            return mirrored.findArchive(version, platform);
          };
          this.add({ name: `${provider} ${version} ${platform}`, find });
        }
      } catch (error) {
        this.add({ name: [`${provider}`, ...constraints].join(' '), find: () => Promise.reject(error) });
      }
    }
  }

  private add(item: Item): void {
    if (!this.names.has(item.name)) this.onItem(item);
    this.names.add(item.name);
  }

  private report(problem: Problem): void {
    this.problems.set(JSON.stringify(problem), problem);
  }

  /** Reads the module in a directory, each once. */
  private read(
    directories: Directories,
    directory: string,
    cli: CliName,
    { from = '', tests }: { from?: string; tests: boolean },
  ) {
    const key = `${cli} ${tests} ${posix.join(from, directory)}`;
    const options = { cli, tests, readBlocks: this.mirror.readBlocks };
    const module = this.modules.get(key) ?? readModule(directories.get(directory) ?? [], options);
    this.modules.set(key, module);
    return module;
  }
}

/** Guesses which CLI a root module is for. */
function guessClient(files: readonly ConfigFile[], locked: readonly LockEntry[]): CliName {
  const hostnames = locked.map(({ provider }) => provider.hostname);
  if (hostnames.includes(DEFAULT_HOSTS.opentofu)) return 'opentofu';
  if (hostnames.includes(DEFAULT_HOSTS.terraform)) return 'terraform';
  return files.some(({ path }) => /\.tofu(?:|\.json|test\.\w+)$/.test(path)) ? 'opentofu' : 'terraform';
}

/** @param provider undefined for the one that is built into the CLIs */
function addRequirement(tree: Tree, provider: Provider | undefined, constraints: string): void {
  if (!provider) return;
  const known = tree.providers.get(`${provider}`) ?? { provider, constraints: new Set() };
  if (constraints) known.constraints.add(constraints);
  tree.providers.set(`${provider}`, known);
}

/** @throws NOT_FOUND */
function choose(address: Provider | Module, listed: readonly { version: Version }[], constraints: string[]): Version {
  const wanted = constraints.filter(Boolean);
  const version = newestOf(
    listed.map(({ version }) => version),
    wanted,
  );
  if (version !== undefined) return version;
  throw new LarderError('NOT_FOUND', `there is no version of ${address} that satisfies ${wanted.join(', ') || 'all'}`);
}

/** @throws INVALID_ADDRESS */
function parseCli(name: string): Provider {
  if (name === 'terraform' || name === 'tofu') return CLIS[name];
  throw new LarderError('INVALID_ADDRESS', `${name} is neither terraform nor tofu`);
}

function isLocal(source: string): boolean {
  return /^\.\.?\//.test(source);
}

function resolve(directory: string, source: string): string {
  return posix.join(directory, source).replace(/\/$/, '');
}

/** Reads `[HOSTNAME/]NAMESPACE/NAME/SYSTEM[//DIRECTORY]`. Returns undefined for modules that are in no registry. */
function parseModule(source: string, client: CliName): { module: Module; subdir: string } | undefined {
  const [, hostname = DEFAULT_HOSTS[client], namespace, name, system, subdir = ''] =
    /^(?:(?!(?:github\.com|bitbucket\.org)\/)([^/]+)\/)?([^/.]+)\/([^/.]+)\/([^/.?]+)(?:\/\/(.*))?$/.exec(source) ?? [];
  if (!namespace || !name || !system) return undefined;
  return { module: Module.parse(hostname, namespace, name, system), subdir };
}

/** Finds a module in a git repository. @throws INVALID_ADDRESS for what clients fetch without the mirror */
function findRepository(source: string, mirror: Mirror) {
  let hint: string | undefined;
  try {
    const location = parseLocation(source, new URL('https://localhost'));
    if ('source' in location && 'git' in location.source) {
      const { git, ref } = location.source;
      const repository = mirror.openRepository(new URL(git));
      const name = [repository.address, ref].filter(Boolean).join(' ');
      return { name, directory: resolve(location.subdir, ''), find: () => repository.find(ref) };
    }
  } catch (error) {
    if (hasCode(error, 'NOT_ALLOWED')) hint = error.hint;
  }
  const shown = source.slice(source.lastIndexOf('@') + 1).replace(/\?.*/s, ''); // without secrets
  throw new LarderError('INVALID_ADDRESS', `${shown} is in no registry, so clients fetch it without this mirror`, {
    hint,
  });
}

/** Groups the files that CLIs read by the module that they belong to. */
function groupFiles(files: readonly ConfigFile[]): Directories {
  const directories = new Map<string, ConfigFile[]>();
  for (const file of files) {
    const path = posix.normalize(file.path);
    if (!isConfigFile(path) || path.split('/').includes('.terraform')) continue; // what an earlier `init` has fetched
    const directory = TEST_FILE.test(path)
      ? posix.dirname(path).replace(/(?:^|\/)tests$/, '') || '.'
      : posix.dirname(path);
    directories.set(directory, [...(directories.get(directory) ?? []), { ...file, path }]);
  }
  return directories;
}

/** Reads the configuration in a module's package. */
async function readPackage(file: OpenFile): Promise<Directories> {
  const files: ConfigFile[] = [];
  const archive = list({
    onReadEntry: (entry) => {
      if (!isConfigFile(entry.path)) return;
      const chunks: Buffer[] = [];
      entry.on('data', (chunk) => chunks.push(chunk));
      entry.on('end', () => files.push({ path: entry.path, text: Buffer.concat(chunks).toString() }));
    },
  });
  try {
    const ended = new Promise<void>((resolve, reject) => archive.on('end', resolve).on('error', reject));
    for await (const chunk of file.read()) archive.write(Buffer.from(chunk));
    archive.end();
    await ended;
  } finally {
    await file.close();
  }
  return new Map([['.', []], ...groupFiles(files)]); // some packages have configurations only in directories
}
