/** Does among the files of a request what `terragrunt stack generate` does on a disk. */
import { posix } from 'node:path';
import { LarderError } from '../../common/errors.ts';
import type { Scope } from '../evaluate/scope.ts';
import { cannotEvaluate, isTrue, knownText, shortText } from '../evaluate/values.ts';
import type { FileTree } from '../file-tree.ts';
import type { ConfigFile, Problem } from '../input.ts';
import { type Body, blocksIn } from '../syntax/blocks.ts';
import type { Parser } from '../syntax/parser.ts';
import { isAddress, notAmongFiles, openFile, problemFor, resolvePath } from './terragrunt-file.ts';

/** A directory that a stack copies. */
export interface Copied {
  readonly tree: FileTree;
  readonly directory: string;
}

/**
 * Returns the files at an address; undefined when the mirror cannot have them.
 * @param directory the directory of the stack
 */
type Fetch = (address: string, directory: string) => Promise<Copied | undefined>;

export interface Stacks {
  /** The directories of the request that stacks copy. */
  readonly templates: Set<string>;
  /** For each stack, its file and those that it has read. A list grows when `values` are evaluated. */
  readonly opened: ConfigFile[][];
  readonly problems: Problem[];
}

/** A `unit` or a `stack` block. */
interface Part {
  readonly file: ConfigFile;
  /** Such as `unit "app"`. */
  readonly name: string;
  readonly isStack: boolean;
  readonly body: Body;
  readonly scope: Scope;
}

const STACK_FILE = 'terragrunt.stack.hcl';
const VALUES_FILE = 'terragrunt.values.hcl';
const GENERATED = '.terragrunt-stack';
const BLOCKS = ['locals', 'unit', 'stack'];
const ARGUMENTS = ['source', 'path', 'values', 'no_dot_terragrunt_stack', 'no_validation'];
const MAX_DEPTH = 20;
const MAX_COPIED_FILES = 100_000;

/** Adds the units of all stacks to the tree. What cannot be evaluated is a problem, the rest counts. */
export async function generateStacks(tree: FileTree, parser: Parser, fetch: Fetch): Promise<Stacks> {
  const generator = new Generator(tree, parser, fetch);
  const files = [...tree.directories.values()].flatMap((files) => files.get(STACK_FILE) ?? []);
  for (const file of files) await generator.findTemplates(file);
  // Outer stacks go first. They copy the templates, and replace the stack files that an earlier run has generated.
  const depthOf = ({ path }: ConfigFile): number => path.split('/').length;
  const { templates } = generator.stacks;
  const isTemplate = ({ path }: ConfigFile): boolean => templates.has(posix.dirname(path));
  files.sort((a, b) => Number(isTemplate(a)) - Number(isTemplate(b)) || depthOf(a) - depthOf(b));
  for (const file of files) {
    const isReplaced = tree.find(file.path) !== file;
    if (!isReplaced && !generator.copied.has(posix.dirname(file.path))) await generator.generate(file, 0);
  }
  for (const directory of generator.copied) templates.add(directory);
  return generator.stacks;
}

/** Returns whether a stack has generated the directory, and its file is not in the tree. */
export function lacksStack(tree: FileTree, directory: string): boolean {
  const parts = directory.split('/');
  const index = parts.indexOf(GENERATED);
  return index >= 0 && !tree.find(posix.join(parts.slice(0, index).join('/'), STACK_FILE));
}

class Generator {
  readonly stacks: Stacks = { templates: new Set(), opened: [], problems: [] };
  /** The templates that have been copied. */
  readonly copied = new Set<string>();
  private copiedFiles = 0;

  constructor(
    private readonly tree: FileTree,
    private readonly parser: Parser,
    private readonly fetch: Fetch,
  ) {}

  /** Notes the local sources of a stack, as far as they are known before anything is generated. */
  async findTemplates(file: ConfigFile): Promise<void> {
    for (const part of await this.read(file, [])) {
      const source = await this.findLocalSource(part).catch(() => undefined);
      if (source !== undefined) this.stacks.templates.add(source);
    }
  }

  async generate(file: ConfigFile, depth: number): Promise<void> {
    for (const part of await this.read(file, this.stacks.problems)) {
      await this.parser.pause();
      await this.copy(part, depth).catch((error) => this.stacks.problems.push(problemFor(file, error, part.name)));
    }
  }

  /** Lists the blocks of a stack. @param problems is told what cannot be read */
  private async read(file: ConfigFile, problems: Problem[]): Promise<Part[]> {
    const { tree, parser } = this;
    const directory = posix.dirname(file.path);
    const opened: ConfigFile[] = [];
    this.stacks.opened.push(opened);
    const stack = await openFile(file, { tree, parser, unit: directory, directory, opened }).catch(
      (error) => void problems.push(problemFor(file, error)),
    );
    if (!stack) return [];
    const reportUnknown = (body: Body, known: readonly string[], prefix = ''): void => {
      for (const name of Object.keys(body).filter((name) => !known.includes(name)))
        problems.push({ file: file.path, message: `${prefix}${JSON.stringify(name)} is not known to this release` });
    };
    reportUnknown(stack.body, BLOCKS);
    return ['unit', 'stack'].flatMap((type) =>
      Array.from(blocksIn(stack.body[type], 1), ([body, label]): Part => {
        const name = `${type} "${label}"`;
        reportUnknown(body, ARGUMENTS, `${name}: `);
        return { file, name, isStack: type === 'stack', body, scope: stack.scope };
      }),
    );
  }

  private async copy(part: Part, depth: number): Promise<void> {
    const { tree } = this;
    const { file, body, scope, isStack } = part;
    if (depth >= MAX_DEPTH || this.copiedFiles > MAX_COPIED_FILES) {
      const limits = `${MAX_DEPTH} levels or ${MAX_COPIED_FILES.toLocaleString('en')} files`;
      throw cannotEvaluate(`a stack over the limit of ${limits}`, 'does a stack copy itself?');
    }
    const directory = posix.dirname(file.path);
    const local = await this.findLocalSource(part);
    if (local !== undefined) this.copied.add(local);
    const source =
      local === undefined
        ? await this.fetch(await knownText(scope.value(body['source'])), directory)
        : { tree, directory: local };
    if (!source) return;
    const isBeside = await isTrue(scope.value(body['no_dot_terragrunt_stack'] ?? false));
    const target = tree.resolve(
      directory,
      posix.join(isBeside ? '.' : GENERATED, await knownText(scope.value(body['path'])), '.'),
    );
    const { length } = tree.copy(source.tree, source.directory, target);
    this.copiedFiles += length;
    if (length === 0 && local !== undefined) throw notAmongFiles(local);
    if (length === 0)
      throw new LarderError('NOT_FOUND', `${source.tree.name} has no configuration in ${source.directory}`);
    if (body['values'] !== undefined || !tree.filesIn(target).has(VALUES_FILE))
      tree.values.set(target, scope.value(body['values'] ?? {}));
    const inner = isStack && tree.filesIn(target).get(STACK_FILE);
    if (inner) await this.generate(inner, depth + 1);
  }

  /** Returns the directory that a block copies; undefined when its source is an address. */
  private async findLocalSource({ file, body, scope }: Part): Promise<string | undefined> {
    const source = await shortText(scope.value(body['source']));
    const directory = resolvePath(this.tree, posix.dirname(file.path), source).replace(/(?<=.)\/$/, '');
    return isAddress(source) && this.tree.filesIn(directory).size === 0 ? undefined : directory;
  }
}
