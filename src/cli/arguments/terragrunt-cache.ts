import { readdir, readFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { join } from 'node:path';
import { kindOf } from '../../terraform/file-kinds.ts';
import type { Problem } from '../../terraform/input.ts';

/** Strings, which may contain `//`, and comments. */
const STRING_OR_COMMENT = /"(?:[^"\\\n]|\\.)*"|#.*|\/\/.*|\/\*[\s\S]*?\*\//g;

/**
 * Finds whether Terragrunt on this machine would bypass the mirror. Its provider cache ignores `host` blocks for modules
 * as soon as the CLI configuration has a mirror for providers. Only the command can see that, not the server.
 * @param files the files that are checked for gaps
 * @returns a problem when a variable turns the cache on, and else a note, because a flag can do so too
 */
export async function findTerragruntBypass(
  files: readonly { path: string }[],
): Promise<{ problems: Problem[]; notes: string[] }> {
  const unit = files.find(({ path }) => kindOf(path) === 'unit');
  const file = unit && (await findProviderMirror());
  if (!unit || !file) return { problems: [], notes: [] };
  const bypass = `with its provider cache and the provider_installation block in ${file}, Terragrunt asks the public registry for modules, and sends it any token for the mirror; remove that block, unless some of your providers need it (docs/clients.md#providers-that-you-keep-elsewhere)`;
  const { TG_PROVIDER_CACHE, TERRAGRUNT_PROVIDER_CACHE } = process.env;
  return /^[1t]/i.test(TG_PROVIDER_CACHE || TERRAGRUNT_PROVIDER_CACHE || '')
    ? { problems: [{ file: unit.path, message: `TG_PROVIDER_CACHE is set: ${bypass}` }], notes: [] }
    : { problems: [], notes: [`do not set TG_PROVIDER_CACHE: ${bypass}`] };
}

/** Returns the file of the CLI configuration that has a `network_mirror` or a `filesystem_mirror`. */
async function findProviderMirror(): Promise<string | undefined> {
  for (const file of await listCliFiles()) {
    const text = await readFile(file, 'utf8').catch(() => ''); // what Terragrunt cannot read does not count
    const code = text.replace(STRING_OR_COMMENT, (found) => (found.startsWith('"') ? found : ''));
    if (/\b(?:network|filesystem)_mirror"?\s*[{:=]/.test(code)) return file;
  }
  return undefined;
}

/** Lists the files that Terragrunt reads. They are those of Terraform, also when it runs OpenTofu. */
async function listCliFiles(): Promise<string[]> {
  const { TF_CLI_CONFIG_FILE, TERRAFORM_CONFIG, APPDATA } = process.env;
  const only = TF_CLI_CONFIG_FILE || TERRAFORM_CONFIG;
  if (only) return [only];
  const [main, folder] =
    process.platform === 'win32' && APPDATA
      ? [join(APPDATA, 'terraform.rc'), join(APPDATA, 'terraform.d')]
      : [join(homedir(), '.terraformrc'), join(homedir(), '.terraform.d')];
  const names = await readdir(folder).catch(() => []);
  return [main, ...names.filter((name) => /\.tfrc(?:\.json)?$/.test(name)).map((name) => join(folder, name))];
}
