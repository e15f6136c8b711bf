import { buffer } from 'node:stream/consumers';
import { type Command, Option } from 'commander';
import { groupBy } from '../../common/remember.ts';
import { decodeText } from '../../common/text.ts';
import type { Problem } from '../../terraform/input.ts';
import type { Coverage, ListKind, Needs } from '../../terraform/needs.ts';
import { prepareFiles } from '../../terraform/request.ts';
import { guessName } from '../../terraform/warm-list.ts';
import { describeProblems } from '../command.ts';
import { findFiles } from './find-files.ts';

export interface NeedOptions {
  readonly provider?: string[];
  readonly module?: string[];
  readonly cli?: string[];
  readonly tool?: string[];
  readonly platform?: string[];
  readonly client?: string;
  readonly exclude?: string[];
  readonly stdinName?: string;
}

/** Needs whose options the server has not validated yet. */
export type NeedsRequest = Omit<Needs, 'client'> & { readonly client?: string | undefined };

/** The platform that this command runs on, with Go's names for the OS and the architecture. */
const THIS_PLATFORM = `${process.platform}_${process.arch}`
  .replace('win32', 'windows')
  .replace('x64', 'amd64')
  .replace('ia32', '386');

/** Adds the options with which a command is told the providers, modules, CLIs and tools that are needed. */
export function withNeeds(command: Command): Command {
  return command
    .addOption(platformOption("warm.platforms, or else this machine's platform"))
    .option('--provider <source>', 'a provider, such as "hashicorp/aws ~> 5.0" (repeatable)', collect)
    .option('--module <source>', 'a module, such as terraform-aws-modules/vpc/aws (repeatable)', collect)
    .option(
      '--cli <version>',
      'a CLI, such as "terraform 1.11.4", "tofu 1.12.6" or "packer 1.11.2" (repeatable)',
      collect,
    )
    .option('--tool <version>', 'a tool, such as "terragrunt 1.0.6" or "OWNER/REPO ~> 1.0" (repeatable)', collect)
    .addOption(clientOption('the CLI that you use; by default warm.client, the CLI that the files indicate, or both'))
    .option('--exclude <path>', 'skip a file or a directory (repeatable)', collect)
    .option('--stdin-name <name>', 'with the path -, treat standard input as a file with this name');
}

export function clientOption(description: string): Option {
  return new Option('--client <name>', description).choices(['terraform', 'tofu', 'opentofu']);
}

export function platformOption(byDefault = 'all platforms'): Option {
  const description = `such as linux_amd64 (repeatable); by default ${byDefault}`;
  return new Option('--platform <os_arch>', description).argParser(collect);
}

export function collect(value: string, earlier: string[] = []): string[] {
  return [...earlier, value];
}

/** Reads what is needed: the configurations, lock files and version files below the paths, and what the options list. */
export async function readNeeds(paths: string[], options: NeedOptions): Promise<NeedsRequest> {
  const { provider, module, cli, tool, platform: platforms, exclude = [] } = options;
  const lists = { providers: provider, modules: module, clis: cli, tools: tool } satisfies Record<ListKind, unknown>;
  const roots =
    paths.length === 0 && !Object.values(lists).some(Boolean) ? ['.'] : paths.filter((path) => path !== '-');
  const files = await findFiles(roots, exclude);
  if (paths.includes('-')) {
    const text = decodeText(await buffer(process.stdin));
    files.push({ path: options.stdinName ?? guessName(text), text, isNamed: true });
  }
  const client = options.client === 'tofu' ? 'opentofu' : options.client; // a server before 0.5 knows only this name
  return { files: prepareFiles(files), ...lists, platforms, ownPlatform: THIS_PLATFORM, client };
}

/** Describes the platforms and CLIs that a result covers, such as `linux_amd64 with Terraform and OpenTofu`. */
export function describeCoverage({ clients, platforms }: Pick<Coverage, 'clients' | 'platforms'>): string {
  const names = clients.map((cli) => (cli === 'terraform' ? 'Terraform' : 'OpenTofu'));
  return `${platforms.join(', ')} with ${names.join(' and ')}`;
}

/** How many files with the same problem are listed by name. */
const LISTED_FILES = 5;

export function describeUnchecked(problems: readonly Problem[]): string[][] {
  return [...groupBy(problems, ({ message }) => message)].flatMap(([cause, group]) => {
    const rows = describeProblems(group.map((problem) => ({ ...problem, message: `not checked: ${cause}` })));
    const others = rows.length - LISTED_FILES;
    return others > 1 ? [...rows.slice(0, LISTED_FILES), [`and ${others} more`, 'the same; --json lists them']] : rows;
  });
}
