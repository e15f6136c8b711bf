import { readModule } from './configuration.ts';
import { type FileKind, hasTerragruntNeeds, isLoadedAutomatically, kindOf, LOCK_FILE } from './file-kinds.ts';
import type { Directory, FileTree } from './file-tree.ts';
import { CLI_NAMES, type CliName, type ConfigFile, type Problem } from './input.ts';
import { DEFAULT_HOSTS, isLocal } from './sources.ts';
import type { Parser } from './syntax/parser.ts';
import { readUnit, type Unit } from './terragrunt/terragrunt.ts';
import { lacksStack, type Stacks } from './terragrunt/terragrunt-stack.ts';
import { isWarmList } from './warm-list.ts';

const NO_STACK =
  'its terragrunt.stack.hcl is not among the files; add that, because Terragrunt fetches its sources again';

/** A directory in which `init` may run. */
export interface Root {
  readonly directory: string;
  /** The CLIs that its files point to. Empty when they point to neither. */
  readonly clients: readonly CliName[];
  readonly unit?: Unit | undefined;
  /** Whether another directory calls it, and nothing suggests that it is used by itself. */
  readonly isChild: boolean;
}

/** Returns whether a version file in or above a directory chooses a version of a CLI. */
type IsChosen = (cli: CliName, directory: string) => boolean;

/** Lists the directories with a configuration, children last. @param onDirectory is called before each is read */
export async function findRoots(
  tree: FileTree,
  parser: Parser,
  stacks: Stacks,
  onDirectory: (index: number) => void,
  isChosen: IsChosen,
): Promise<Root[]> {
  const units = new Map<string, Unit>();
  const called = new Set<string>();
  const templates = new Set<string>();
  const standalone = new Set<string>();
  for (const [index, [directory, files]] of [...tree.directories].entries()) {
    onDirectory(index);
    await parser.pause();
    const file = files.get('terragrunt.hcl.json') ?? files.get('terragrunt.hcl');
    const unit = file && (await readUnit(tree, file, parser));
    // A stack's template may be readable only in the stack, which gives it values and parent files. Its problems here
    // do not count.
    if (unit && unit.problems.length > 0 && stacks.templates.has(directory)) {
      templates.add(directory);
      continue;
    }
    if (unit) units.set(directory, unit);
    if (unit?.source && 'directory' in unit.source) called.add(unit.source.directory);
    const { modules, hasBackend } = await readModule(files, { cli: 'opentofu', tests: true, parser });
    for (const { source } of modules) {
      await parser.pause();
      if (isLocal(source)) called.add(tree.resolve(directory, source));
    }
    if (hasBackend || files.has(LOCK_FILE) || filesOf(files, 'test', 'state', 'variables').length > 0)
      standalone.add(directory);
  }
  // A `terragrunt.hcl` that others include is no unit.
  const included = new Set([...units.values()].flatMap((unit) => unit.included));
  for (const [directory, { file }] of units) if (included.has(file)) units.delete(directory);

  // What a unit reads with `file()` or `templatefile()` is a part of that unit, and need not be valid by itself.
  const opened = new Set([...units.values()].flatMap((unit) => unit.opened));
  const roots: Root[] = [];
  for (const [directory, files] of tree.directories) {
    await parser.pause();
    const unit = units.get(directory);
    if (templates.has(directory)) continue;
    const isConfiguration = filesOf(files, 'module', 'test', 'state').some((file) => !opened.has(file));
    if (!unit && !files.has(LOCK_FILE) && !isConfiguration) continue;
    const isChild = !unit && called.has(directory) && !standalone.has(directory);
    roots.push({ directory, clients: clientsOf(tree, directory, unit, isChosen), unit, isChild });
  }
  return roots.sort((a, b) => Number(a.isChild) - Number(b.isChild));
}

/**
 * Reports the files that may require providers or modules, but belong to no root module.
 * @param note is called for each Terragrunt file that none of the units reads
 */
export function findUnread(
  tree: FileTree,
  roots: readonly Root[],
  opened: ReadonlySet<ConfigFile>,
  note: (text: string) => void,
): Problem[] {
  const directories = new Set(roots.map(({ directory }) => directory));
  const findReason = (directory: string, file: ConfigFile): string | undefined => {
    if (kindOf(file.path) === 'unit' && lacksStack(tree, directory)) return NO_STACK;
    if (file.error !== undefined || opened.has(file)) return file.error;
    switch (kindOf(file.path)) {
      case undefined:
        return isWarmList(file)
          ? undefined
          : 'it is no configuration, lock file, state, version file or Terragrunt file';
      case 'component':
        return 'Terraform Stacks are not read; name their needs with --provider and --module, and leave this file out with --exclude';
      case 'shared':
        if (opened.size === 0) return 'no terragrunt.hcl includes it';
        if (hasTerragruntNeeds(file.text)) note(`${file.path}: no unit is known to include it, so it needs nothing`);
        return undefined;
      case 'variables':
        return directories.has(directory) || isLoadedAutomatically(file.path) ? undefined : 'it is in no root module';
    }
  };
  return [...tree.directories].flatMap(([directory, files]) =>
    [...files.values()].flatMap((file) => {
      const message = findReason(directory, file);
      return message === undefined ? [] : { file: file.path, message };
    }),
  );
}

export function filesOf(files: Directory, ...kinds: (FileKind | undefined)[]): ConfigFile[] {
  return [...files.values()].filter(({ path }) => kinds.includes(kindOf(path)));
}

/** Returns the CLIs that the lock file, the names of files and the nearest version files point to. */
function clientsOf(tree: FileTree, directory: string, unit: Unit | undefined, isChosen: IsChosen): CliName[] {
  if (unit?.cli) return [unit.cli];
  const files = tree.filesIn(directory);
  const hasTofuFiles = [...files.keys()].some((name) => /\.tofu(?:|\.json|test\.\w+)$/.test(name));
  const told = CLI_NAMES.filter(
    (cli) =>
      files.get(LOCK_FILE)?.text.includes(`"${DEFAULT_HOSTS[cli]}/`) ||
      isChosen(cli, directory) ||
      (cli === 'opentofu' && hasTofuFiles),
  );
  // Terragrunt runs OpenTofu wherever that is installed.
  return unit && !told.includes('opentofu') ? [] : told;
}
