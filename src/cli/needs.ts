import { readdir, readFile, stat } from 'node:fs/promises';
import { join, relative, sep } from 'node:path';
import type { Command } from 'commander';
import { type ConfigFile, isConfigFile } from '../configuration/configuration.ts';
import { LarderError } from '../errors.ts';
import type { Needs } from '../operations/plan.ts';

export interface NeedOptions {
  readonly provider?: string[];
  readonly module?: string[];
  readonly cli?: string[];
  readonly platform?: string[];
  readonly client?: string;
}

/** The platform that this command runs on, in the names of Go. */
const THIS_PLATFORM = `${process.platform}_${process.arch}`
  .replace('win32', 'windows')
  .replace('x64', 'amd64')
  .replace('ia32', '386');
const IN_HIDDEN_DIRECTORY = /(?:^|\/)\.[^/]+\//;

/** Adds the options of the commands that need to know what is needed. */
export function withNeeds(command: Command): Command {
  return withPlatforms(command, THIS_PLATFORM)
    .option('--provider <source>', 'such as "hashicorp/aws ~> 5.0"; may be repeated', collect)
    .option('--module <source>', 'such as terraform-aws-modules/vpc/aws; may be repeated', collect)
    .option('--cli <version>', 'such as "terraform 1.11.4" or "tofu 1.12.6"; may be repeated', collect)
    .option('--client <name>', 'terraform or opentofu: decides what hashicorp/aws means; by default, the files tell');
}

export function withPlatforms(command: Command, byDefault = 'all'): Command {
  const description = `such as linux_amd64; may be repeated; by default ${byDefault}`;
  return command.option('--platform <os_arch>', description, collect);
}

function collect(value: string, earlier: string[] = []): string[] {
  return [...earlier, value];
}

/** Reads what is needed: the configurations and lock files below the paths, and what the options list. */
export async function readNeeds(paths: string[], options: NeedOptions) {
  const { provider: providers, module: modules, cli: clis, platform: platforms = [THIS_PLATFORM], client } = options;
  const roots = paths.length === 0 && !providers && !modules && !clis ? ['.'] : paths;
  const files = (await Promise.all(roots.map(readFiles))).flat();
  return { files, providers, modules, clis, platforms, client } satisfies Record<keyof Needs, unknown>;
}

async function readFiles(path: string): Promise<ConfigFile[]> {
  const found = await stat(path).catch(({ code }) => {
    const hint = 'name a file or a directory, or use --provider, --module or --cli';
    throw new LarderError('INVALID_REQUEST', `${path} cannot be read: ${code}`, { hint });
  });
  if (!found.isDirectory()) return [await readConfigFile(path)];
  const names = (await readdir(path, { recursive: true })).map((name) => name.replaceAll(sep, '/'));
  const wanted = names.filter((name) => isConfigFile(name) && !IN_HIDDEN_DIRECTORY.test(name));
  return Promise.all(wanted.map((name) => readConfigFile(join(path, name))));
}

export async function readConfigFile(file: string): Promise<ConfigFile> {
  return { path: relative('', file).replaceAll(sep, '/'), text: await readFile(file, 'utf8') };
}
