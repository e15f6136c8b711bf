import { posix } from 'node:path';
import { CLIS, Cli, commandName, HASHICORP } from '../address/cli.ts';
import { Tool, ToolList, WELL_KNOWN_TOOLS } from '../address/tool.ts';
import { LarderError } from '../common/errors.ts';
import { remember } from '../common/remember.ts';
import { explainHiddenOwner, findCliOrTool } from '../kinds/tools/programs.ts';
import type { Client } from '../policy/identity/client.ts';
import { listClis } from '../settings/clis.ts';
import type { Config } from '../settings/schema.ts';
import { kindOf, scopeOf, TOOL_FILE_KINDS } from '../terraform/file-kinds.ts';
import { type FileTree, MAX_LEVELS } from '../terraform/file-tree.ts';
import type { Problem } from '../terraform/input.ts';
import { filesOf } from '../terraform/roots.ts';
import type { ToolEntry } from '../terraform/tools/entries.ts';
import { readToolFile } from '../terraform/tools/read.ts';
import { describeSelection, findRequiredVersions, select, withRequiredVersions } from '../terraform/tools/tfenv.ts';
import { parseConstraints } from '../terraform/tools/version-files.ts';
import { unavailable } from './findings.ts';
import type { InitContext } from './init.ts';
import type { RecordedProgram } from './recorded.ts';

/** mise installs OpenTofu through GitHub's API, so it needs that repository as a tool. Other installers need the CLI. */
const TOFU_AT_GITHUB = 'github:opentofu/opentofu';
const TOFU_FOR_MISE = 'mise installs OpenTofu from this mirror only if tools.releases lists opentofu/opentofu';
/** These backends of mise download by themselves, and ignore its `url_replacements`. */
const PAST_THE_MIRROR = /^(?:ubi|asdf|vfox):/;
const MISE_VERIFIES =
  'mise may check attestations and signatures at GitHub and Sigstore, which are not mirrored; if jobs cannot reach those, commit a mise.lock, or set tools.miseVerifies to false';
const NEEDS_VERIFICATION =
  'mise refuses a lock file with provenance, because tools.miseVerifies is false here; remove the provenance lines, or change that setting';

/** A version of a mirrored program that a file asks for. */
interface Wanted extends ToolEntry {
  readonly program: Cli | Tool;
  readonly file: string;
}

type Request = Pick<ToolEntry, 'only' | 'selection'> & { readonly constraints: string };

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
  /** The directories in which a CLI runs. */
  private readonly roots: string[] = [];
  private readonly byName = new Map<string, { program: Cli | Tool | undefined }>();

  constructor(
    private readonly context: Pick<InitContext, 'parser' | 'resolver' | 'findings' | 'recording'>,
    private readonly config: Pick<Config, 'clis' | 'tools'>,
    private readonly client: Client,
  ) {}

  /** Reads the version files and the configurations of tflint. Sends no requests to upstreams. */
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
    return listUpwards(directory).some((above) => this.chosenIn.get(`${program}`)?.has(above));
  }

  /** Notes a directory in which a CLI runs, because its `required_version` may choose the version of that CLI. */
  addRoot(directory: string): void {
    this.roots.push(directory);
  }

  /** Adds the programs that the files from `read` require. */
  async addWanted(tree: FileTree): Promise<void> {
    const { findings } = this.context;
    const rootsByFile = await this.groupRoots();
    for (const wanted of this.wanted) {
      const { program, file, isRequirement, followsModule } = wanted;
      if (isRequirement && this.isChosen(program, scopeOf(file))) continue;
      for (const directory of rootsByFile.get(file) ?? [scopeOf(file)]) {
        const entry = followsModule ? withRequiredVersions(wanted, listRequired(tree, directory, program)) : wanted;
        if (entry.constraints === undefined) findings.report([explainVersion({ ...wanted, ...entry })]);
        else await this.add(program, { ...entry, constraints: entry.constraints }, file);
      }
    }
    if (this.notMirrored.size > 0) findings.notes.add(describeNotMirrored(this.notMirrored));
  }

  /** Adds a CLI that an operator lists. @throws INVALID_ADDRESS */
  addCli(name: string, constraints: string): Promise<void> {
    return this.add(parseCli(name, this.config), { constraints });
  }

  /** Adds a tool that an operator lists, also as `latest` or `v1.2.3`. @throws INVALID_ADDRESS */
  addTool(name: string, version: string): Promise<void> {
    const constraints = version === 'latest' ? '' : (parseConstraints(version) ?? version);
    return this.add(Tool.parse(name), { constraints });
  }

  /** Adds what an earlier plan has recorded. @throws INVALID_ADDRESS */
  replay({ kind, name, ...request }: RecordedProgram): Promise<void> {
    return this.add(kind === 'clis' ? parseCli(name, this.config) : Tool.parse(name), request);
  }

  /** Returns the roots in and below the directory of each version file that follows `required_version`. */
  private async groupRoots(): Promise<Map<string, string[]>> {
    const files = new Map<string, string[]>();
    for (const { file, followsModule } of this.wanted)
      if (followsModule) remember(files, scopeOf(file), (): string[] => []).push(file);
    const groups = new Map<string, string[]>();
    for (const root of files.size > 0 ? this.roots : []) {
      await this.context.parser.pause();
      for (const file of listUpwards(root).flatMap((above) => files.get(above) ?? []))
        remember(groups, file, (): string[] => []).push(root);
    }
    return groups;
  }

  /**
   * Adds the version of a program that a request chooses.
   * @param file the file that requires the program; empty for an entry of a list or an option
   */
  private async add(program: Cli | Tool, { constraints, only, selection }: Request, file = ''): Promise<void> {
    const { parser, resolver, findings, recording } = this.context;
    await parser.pause();
    const isInstalledOn = (platform = ''): boolean =>
      only?.some((name) => `${platform}_`.startsWith(`${name}_`)) ?? true;
    if (!resolver.platforms.some(isInstalledOn)) return;
    const isCli = program instanceof Cli;
    if (isCli) this.clis.add(program.name);
    const name = isCli ? program.name : `${program}`;
    recording?.programs.push({ kind: isCli ? 'clis' : 'tools', name, constraints, only, selection });
    const written = selection ? describeSelection(constraints, selection) : constraints;
    try {
      const { version: wanted, outageGaps } = selection
        ? await resolver.chooseRelease(program, written, (versions) => select(versions, constraints, selection))
        : { version: constraints, outageGaps: [] };
      const items = await (isCli
        ? resolver.archives(program, wanted ? [wanted] : [])
        : resolver.releaseFiles(program, wanted));
      for (const item of [...items, ...outageGaps])
        if (isInstalledOn(item.fields.subject.platform)) findings.add(item, file);
    } catch (error) {
      const kind = isCli ? 'provider' : 'tool'; // the API calls a CLI a provider
      findings.add(unavailable({ kind, address: `${program}`, constraints: written ? [written] : [] }, error), file);
    }
  }

  private addEntry(entry: ToolEntry, file: string): void {
    const { name, isRequirement } = entry;
    const kind = kindOf(file);
    if (entry.hasProvenance && !this.config.tools.miseVerifies)
      this.context.findings.report([{ file, message: NEEDS_VERIFICATION }]);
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
    // In `.tool-versions`, only mise reads a name with a backend.
    if (kind === 'mise' || name.includes(':')) this.checkForMise(entry, program, file);
    if (program !== Cli.TOFU || kind === 'cliVersion') return;
    const atGitHub = this.find(TOFU_AT_GITHUB);
    if (atGitHub instanceof Tool) this.wanted.push({ ...entry, program: atGitHub, file });
    else if (kind === 'mise') this.context.findings.report([{ file, message: TOFU_FOR_MISE }]);
    else this.context.findings.notes.add(TOFU_FOR_MISE); // asdf and tenv read `.tool-versions` too
  }

  /** Reports a tool that mise would download or verify without the mirror, although the mirror has it. */
  private checkForMise({ name }: ToolEntry, program: Cli | Tool, file: string): void {
    const { findings } = this.context;
    const { miseVerifies } = this.config.tools;
    if (PAST_THE_MIRROR.test(name)) {
      const backend = miseVerifies ? 'aqua' : 'github';
      const better = program instanceof Cli ? program.name : `${backend}:${program.path}`;
      findings.report([{ file, message: `mise downloads ${name} without this mirror; write "${better}" instead` }]);
    } else if (new ToolList(this.config.tools).isPrivate(`${program}`)) {
      findings.note(
        `${file}: the set-up does not lead mise to the mirror for ${name}, which is private; use --install`,
      );
    } else if (miseVerifies && name.startsWith('github:')) {
      const fix = `write "aqua:${name.slice('github:'.length)}" if aqua's registry has it, or set tools.miseVerifies to false`;
      findings.report([{ file, message: `mise requests the attestations of ${name} from GitHub itself; ${fix}` }]);
    } else if (miseVerifies && (program instanceof Tool || program === Cli.TOFU)) {
      findings.notes.add(MISE_VERIFIES);
    }
  }

  private find(name: string): Cli | Tool | undefined {
    return remember(this.byName, name, () => ({ program: findCliOrTool(name, this.config) })).program;
  }
}

/** Returns a directory and those above it, the nearest first. */
function listUpwards(directory: string): string[] {
  return Array.from({ length: MAX_LEVELS }, (_, level) => posix.join(directory, ...Array(level).fill('..')));
}

/** Returns the values of `required_version` that a CLI finds in a directory. */
function listRequired(tree: FileTree, directory: string, cli: Cli | Tool): string[] {
  const isRead = (path: string): boolean => cli === Cli.TOFU || !/\.tofu(?:\.json)?$/.test(path);
  const files = filesOf(tree.filesIn(directory), 'module').filter(({ path }) => isRead(path));
  return files.flatMap(({ text }) => findRequiredVersions(text));
}

function explainVersion({ program, name, version, file, line }: Wanted): Problem {
  const option = program instanceof Cli ? `--cli '${program.name} VERSION'` : `--tool '${program.path} VERSION'`;
  const cause = `the version of ${name} cannot be evaluated: ${JSON.stringify(version.slice(0, 60))}`;
  return { file, line, message: `${cause}; name it with ${option}, and leave this file out with --exclude` };
}

function describeNotMirrored(files: ReadonlyMap<string, string>): string {
  const names = [...files].map(([name, file]) => `${name.slice(0, 200)} (${file})`);
  return `not mirrored here, so jobs have to get them elsewhere: ${names.join(', ')}; an operator can list tools in tools.releases`;
}

/** @throws INVALID_ADDRESS */
function parseCli(name: string, { clis }: Pick<Config, 'clis'>): Cli {
  const cli = [...Object.values(CLIS), ...listClis(clis)].find((each) => each.name === commandName(name));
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
