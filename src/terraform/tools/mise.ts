/** mise's configuration and its lock file. Runs in browsers, too. */
import { parse, stringify, TomlError } from 'smol-toml';
import { remember } from '../../common/remember.ts';
import type { ConfigFile } from '../input.ts';
import { type Body, isBody } from '../syntax/blocks.ts';
import type { ToolFile } from './entries.ts';
import { addManaged } from './version-files.ts';

/** One version of a tool, without the options that do not decide what is downloaded. */
interface Request {
  readonly name: string;
  readonly version: string;
  readonly os?: string[];
  readonly provenance?: true;
}

/** Stands for a version that may hold a secret, such as a template, and for one that is no text. */
const UNREADABLE = '(a template, or not in quotes)';
const SCOPES = ['prefix', 'ref', 'path'];
/** Where mise's words for systems and architectures differ from those of Go. */
const GO_NAMES = new Map(Object.entries({ macos: 'darwin', x64: 'amd64', x86_64: 'amd64', aarch64: 'arm64' }));

/** Reads the tools of the file and of its tasks. @throws Error, whose message has nothing of the text */
export function readMise({ path, text }: ConfigFile): ToolFile {
  const found: ToolFile = { entries: [], problems: [], notes: [] };
  for (const { name, version, os, provenance } of listRequests(text))
    addManaged(found, path, { name, version, only: os?.map(toGoNames), hasProvenance: provenance });
  return found;
}

/** Returns a file with only the names and versions of the tools. `[env]`, tasks and the options of tools may hold secrets. */
export function withoutMiseSecrets({ path, text }: ConfigFile): ConfigFile {
  try {
    const tools = new Map<string, Omit<Request, 'name'>[]>();
    for (const { name, ...request } of listRequests(text)) remember(tools, name, () => []).push(request);
    return { path, text: stringify({ tools: Object.fromEntries(tools) }) };
  } catch (error) {
    return { path, text: '', error: (error as Error).message };
  }
}

function listRequests(text: string): Request[] {
  const document = parseToml(text);
  if (!isBody(document['tools'] ?? {})) throw new Error('tools has to be a table: write [tools]');
  const aliases = { ...tableOf(document['alias']), ...tableOf(document['tool_alias']) };
  const tasks = Object.values(tableOf(document['tasks'])).map(tableOf);
  const disabled = [tableOf(document['settings'])['disable_tools']].flat();
  return [document, ...tasks]
    .flatMap(({ tools }) => Object.entries(tableOf(tools)))
    .filter(([name]) => !disabled.includes(name))
    .flatMap(([name, values]) => [values].flat().map((value) => toRequest(name, value, aliases[name])));
}

/** @param alias the tool's entry in `[tool_alias]`: a backend, or a table with `backend` and `versions` */
function toRequest(key: string, value: unknown, alias: unknown): Request {
  const options = isBody(value) ? value : { version: value };
  const { backend = options['backend'], versions } = isBody(alias) ? alias : { backend: alias, versions: {} };
  const scope = SCOPES.find((name) => name in options);
  const written = scope ? `${scope}:${options[scope]}` : (options['version'] ?? 'latest');
  const aliased = typeof written === 'string' ? tableOf(versions)[written] : undefined;
  const name = withoutOptions(typeof backend === 'string' ? backend : key);
  const isElsewhere = 'api_url' in options || options['provider'] === 'gitlab' || /api_url=|provider=gitlab/.test(key);
  return {
    name: isElsewhere ? `${name} (not at github.com)` : name,
    version: withoutSecrets(aliased ?? written),
    ...('os' in options && { os: [options['os']].flat().map(String) }),
    ...(hasProvenance(options) && { provenance: true }),
  };
}

/** A lock file has it for each platform, below `platforms.NAME` or `"platforms.NAME"`. minisign needs no other host. */
function hasProvenance(options: Body): boolean {
  const tables = [options, ...Object.values(options), ...Object.values(tableOf(options['platforms']))].map(tableOf);
  return tables.some(({ provenance }) => provenance !== undefined && provenance !== 'minisign');
}

/** Removes what may be secret from the name of a tool: `[OPTION=VALUE]`, and the user and the query of a URL. */
function withoutOptions(name: string): string {
  const [plain = ''] = name.split(/[[?]/, 1);
  const start = plain.indexOf('//') + 2;
  const end = plain.lastIndexOf('@') + 1;
  return start > 1 && end > start ? plain.slice(0, start) + plain.slice(end) : plain;
}

function withoutSecrets(version: unknown): string {
  if (typeof version !== 'string') return UNREADABLE;
  const [scope] = /^(?:path|ref|branch|tag|rev):/.exec(version) ?? [];
  return scope ?? (/^[\w.+:~^<>=!,* -]{1,100}$/.test(version) ? version.trim() : UNREADABLE);
}

function parseToml(text: string): Body {
  try {
    return parse(text.replace(/^\uFEFF/, ''), { integersAsBigInt: 'asNeeded' });
  } catch (error) {
    // The parser's message would quote the lines around the mistake.
    const place = error instanceof TomlError ? ` at line ${error.line}, column ${error.column}` : '';
    throw new Error(`it is not valid TOML${place}; mise config says why`);
  }
}

function tableOf(value: unknown): Body {
  return isBody(value) ? value : {};
}

/** Turns `macos/x64` into `darwin_amd64`, and `macos` into `darwin`. */
function toGoNames(os: string): string {
  const words = os.toLowerCase().split('/');
  return words.map((word) => GO_NAMES.get(word) ?? word).join('_');
}
