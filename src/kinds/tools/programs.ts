import { ifValid } from '../../address/address.ts';
import { type Cli, commandName } from '../../address/cli.ts';
import { Tool, ToolList, WELL_KNOWN_TOOLS } from '../../address/tool.ts';
import type { Client } from '../../policy/identity/client.ts';
import { listClis } from '../../settings/clis.ts';
import type { Config } from '../../settings/schema.ts';

/** The `source` of a tflint plugin, and the backends of mise that download releases. aqua may add `/PROGRAM`. */
const REPOSITORY = /^(?:(?:aqua|github|ubi):|github\.com\/)([\w-]+\/[\w.-]+)(?:\/[\w./-]+)?$/;
/** A short name, also as `aqua:tflint`, or as the plugin of asdf that installs it: `asdf:asdf-community/asdf-terragrunt`. */
const SHORT_NAME = /^(?:(?:aqua|core):|(?:asdf|vfox):(?:\S*\/)?(?:(?:asdf|mise|vfox)-)?)?([\w-]+)(?:\.git)?$/;

/**
 * Finds the mirrored CLI or tool that a version manager means by a name, such as `opentofu`, `terragrunt` or
 * `aqua:OWNER/REPO`. Returns undefined for a program that is not mirrored here.
 */
export function findCliOrTool(name: string, config: Pick<Config, 'clis' | 'tools'>): Cli | Tool | undefined {
  const clis = listClis(config.clis);
  const tools = new ToolList(config.tools);
  const findListed = (text: string): Tool | undefined => {
    const tool = ifValid(() => Tool.parse(text));
    return tool && tools.includes(`${tool}`) ? tool : undefined;
  };
  const findCli = (short: string): Cli | undefined => clis.find((cli) => cli.name === commandName(short));

  const [, path] = REPOSITORY.exec(name.toLowerCase()) ?? [];
  if (path !== undefined) {
    const [, product] = /^(?:hashicorp\/|opentofu\/(?=opentofu$))(.*)/.exec(path) ?? [];
    return findListed(path) ?? (product === undefined ? undefined : findCli(product));
  }
  const [, short] = SHORT_NAME.exec(name.toLowerCase()) ?? [];
  if (short === undefined) return undefined;
  if (WELL_KNOWN_TOOLS.has(short)) return findListed(short);
  // Version managers usually name a tool after its repository.
  const namesakes = tools.listNamed().filter((tool) => tool.name === short);
  return findCli(short) ?? (namesakes.length === 1 ? namesakes[0] : undefined);
}

/**
 * Returns the refusal for a client that has named a private tool without its owner, and may not read it. Unlike the
 * policy's refusal, this one does not reveal the address.
 * @param program what `findCliOrTool` has found for the name
 */
export function explainHiddenOwner(
  name: string,
  program: Cli | Tool,
  config: Pick<Config, 'tools'>,
  { isAnonymous, isAdmin, addresses }: Client,
): string | undefined {
  if (!(program instanceof Tool) || REPOSITORY.test(name.toLowerCase())) return undefined;
  const mayRead = isAdmin || (!isAnonymous && addresses.some((pattern) => pattern.matches(`${program}`)));
  if (mayRead || !new ToolList(config.tools).isPrivate(`${program}`)) return undefined;
  return `${name} needs a token that may read it; set LARDER_TOKEN`;
}
