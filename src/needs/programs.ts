import { posix } from 'node:path';
import { CLIS, Cli, HASHICORP } from '../address/cli.ts';
import { Tool, WELL_KNOWN_TOOLS } from '../address/tool.ts';
import { LarderError } from '../errors.ts';
import { explainHiddenOwner, findCliOrTool } from '../kinds/tools/programs.ts';
import type { Client } from '../policy/client.ts';
import { remember } from '../remember.ts';
import { listClis } from '../settings/clis.ts';
import type { Config } from '../settings/schema.ts';
import { kindOf, scopeOf, TOOL_FILE_KINDS } from '../terraform/file-kinds.ts';
import { type FileTree, MAX_LEVELS } from '../terraform/file-tree.ts';
import type { Problem } from '../terraform/input.ts';
import { filesOf } from '../terraform/roots.ts';
import type { ToolEntry } from '../terraform/tools/entries.ts';
import { readToolFile } from '../terraform/tools/read.ts';
import { parseConstraints } from '../terraform/tools/version-files.ts';
import { unavailable } from './findings.ts';
import type { InitContext } from './init.ts';
import type { RecordedProgram } from './recorded.ts';

/** How many of the programs that are not mirrored the note names. */
const LISTED_NAMES = 20;

/** mise installs OpenTofu through GitHub's API, so it needs that repository as a tool. Other installers need the CLI. */
const TOFU_AT_GITHUB = 'github:opentofu/opentofu';
const TOFU_FOR_MISE = 'mise itself installs OpenTofu from this mirror only if tools.releases lists opentofu/opentofu';

/** A version of a mirrored program that a file asks for. */
interface Wanted extends ToolEntry {
  readonly program: Cli | Tool;
  readonly file: string;
}

/** Adds the programs that a job installs before `init` to the findings: CLIs, tools, and tflint's plugins. */
export class Programs {
  /** Whether the request has a version file or a configuration of tflint. */
  hasFiles = false;
  /** The names of the CLIs that have been added. */
  readonly clis = new Set<string>();
  private readonly wanted: Wanted[] = [];
  /** The directories that have a version file for a program, by the program's address. */
  private readonly chosenIn = new Map<string, Set<string>>();
  /** The first file that names each program that is not mirrored. */
  private readonly notMirrored = new Map<string, string>();
  private readonly byName = new Map<string, { program: Cli | Tool | undefined }>();

  constructor(
    private readonly context: Pick<InitContext, 'parser' | 'resolver' | 'findings' | 'recording'>,
    private readonly config: Pick<Config, 'clis' | 'tools'>,
    private readonly client: Client,
  ) {}

  /** Reads the version files and the configurations of tflint. Asks no upstream. */
  async read(tree: FileTree): Promise<void> {
    const { parser, findings } = this.context;
    for (const file of [...tree.directories.values()].flatMap((files) => filesOf(files, ...TOOL_FILE_KINDS))) {
      await parser.pause();
      this.hasFiles = true;
      const { entries, problems, notes } = await readToolFile(file, parser);
      findings.report(problems);
      for (const note of notes) findings.note(note);
      for (const entry of entries) {
        await parser.pause();
        this.addEntry(entry, file.path);
      }
    }
  }

  /** Returns whether a version file in or above a directory chooses a version of a program. */
  isChosen(program: Cli | Tool, directory: string): boolean {
    const directories = this.chosenIn.get(`${program}`);
    for (let level = 0; directories && level < MAX_LEVELS; level += 1) {
      if (directories.has(posix.join(directory, ...Array(level).fill('..')))) return true;
    }
    return false;
  }

  /** Adds what the files that were read ask for. */
  async addWanted(): Promise<void> {
    const { findings } = this.context;
    for (const wanted of this.wanted) {
      const { program, constraints, file, isRequirement, only } = wanted;
      if (isRequirement && this.isChosen(program, scopeOf(file))) continue;
      if (constraints === undefined) findings.report([explainVersion(wanted)]);
      else await this.add(program, constraints, file, only);
    }
    if (this.notMirrored.size > 0) findings.notes.add(describeNotMirrored(this.notMirrored));
  }

  /** Adds a CLI that an operator lists. @throws INVALID_ADDRESS */
  addCli(name: string, constraints: string): Promise<void> {
    return this.add(parseCli(name, this.config), constraints);
  }

  /** Adds a tool that an operator lists, also as `latest` or `v1.2.3`. @throws INVALID_ADDRESS */
  addTool(name: string, version: string): Promise<void> {
    return this.add(Tool.parse(name), version === 'latest' ? '' : (parseConstraints(version) ?? version));
  }

  /** Adds what an earlier plan has recorded. @throws INVALID_ADDRESS */
  replay({ kind, name, constraints, only }: RecordedProgram): Promise<void> {
    return this.add(kind === 'clis' ? parseCli(name, this.config) : Tool.parse(name), constraints, '', only);
  }

  /**
   * Adds the newest version of a program that satisfies the constraints.
   * @param file that asks for the program; empty for what operators list themselves
   * @param only as in `ToolEntry`
   */
  private async add(program: Cli | Tool, constraints: string, file = '', only?: readonly string[]): Promise<void> {
    const { parser, resolver, findings, recording } = this.context;
    await parser.pause();
    const isInstalledOn = (platform = ''): boolean =>
      only?.some((name) => `${platform}_`.startsWith(`${name}_`)) ?? true;
    if (!resolver.platforms.some(isInstalledOn)) return;
    const isCli = program instanceof Cli;
    if (isCli) this.clis.add(program.name);
    const name = isCli ? program.name : `${program}`;
    recording?.programs.push({ kind: isCli ? 'clis' : 'tools', name, constraints, only });
    const all = constraints ? [constraints] : [];
    try {
      const items = await (isCli ? resolver.archives(program, all) : resolver.releaseFiles(program, constraints));
      for (const item of items) if (isInstalledOn(item.fields.subject.platform)) findings.add(item, file);
    } catch (error) {
      const kind = isCli ? 'provider' : 'tool'; // the API calls a CLI a provider
      findings.add(unavailable({ kind, address: `${program}`, constraints: all }, error), file);
    }
  }

  private addEntry(entry: ToolEntry, file: string): void {
    const { name, isRequirement } = entry;
    const kind = kindOf(file);
    // The CLI of `.terraform-version` or `.opentofu-version` is a gap even where it is not mirrored, as it was in 0.3.
    const ownCli = name === 'terraform' ? Cli.TERRAFORM : Cli.TOFU;
    const program = kind === 'cliVersion' ? ownCli : this.find(name);
    if (!program) {
      remember(this.notMirrored, name, () => file);
      return;
    }
    const hidden = explainHiddenOwner(name, program, this.config, this.client);
    if (hidden) {
      this.context.findings.report([{ file, line: entry.line, message: hidden }]);
      return;
    }
    this.wanted.push({ ...entry, program, file });
    if (!isRequirement) remember(this.chosenIn, `${program}`, () => new Set<string>()).add(scopeOf(file));
    if (program !== Cli.TOFU || kind === 'cliVersion') return;
    const atGitHub = this.find(TOFU_AT_GITHUB);
    if (atGitHub instanceof Tool) this.wanted.push({ ...entry, program: atGitHub, file });
    else if (kind === 'mise') this.context.findings.notes.add(TOFU_FOR_MISE);
  }

  private find(name: string): Cli | Tool | undefined {
    return remember(this.byName, name, () => ({ program: findCliOrTool(name, this.config) })).program;
  }
}

function explainVersion({ program, name, version, file, line }: Wanted): Problem {
  const option = program instanceof Cli ? `--cli '${program.name} VERSION'` : `--tool '${program.path} VERSION'`;
  const cause = `the version of ${name} cannot be evaluated: ${JSON.stringify(version.slice(0, 60))}`;
  return { file, line, message: `${cause}; name it with ${option}, and leave this file out with --exclude` };
}

function describeNotMirrored(files: ReadonlyMap<string, string>): string {
  const names = [...files].slice(0, LISTED_NAMES).map(([name, file]) => `${name.slice(0, 200)} (${file})`);
  const others = files.size > LISTED_NAMES ? ` and ${files.size - LISTED_NAMES} more` : '';
  return `not mirrored here, so jobs have to get them elsewhere: ${names.join(', ')}${others}; an operator can list tools in tools.releases`;
}

/** @throws INVALID_ADDRESS */
function parseCli(name: string, { clis }: Pick<Config, 'clis'>): Cli {
  const cli = [...Object.values(CLIS), ...listClis(clis)].find((each) => each.name === name);
  if (cli) return cli;
  if (WELL_KNOWN_TOOLS.has(name.toLowerCase()) || name.includes('/'))
    throw new LarderError('INVALID_ADDRESS', `${name} is no CLI`, {
      hint: 'name a tool with --tool, or under tools in a warm list',
    });
  throw new LarderError(
    'INVALID_ADDRESS',
    `${name} is neither terraform nor tofu, nor a product that is mirrored here`,
    {
      hint: `an operator can add a product of HashiCorp to clis.${HASHICORP}.products`,
    },
  );
}
