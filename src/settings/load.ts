import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { type LarderError, ProblemList } from '../common/errors.ts';
import { decodeText } from '../common/text.ts';
import { CONFIG_DIRECTORY } from '../installation.ts';
import { isTree, type Tree, YamlFile } from '../terraform/syntax/yaml.ts';
import { upgradeSettings } from './earlier-names.ts';
import {
  addRegistryTokens,
  readAdminToken,
  readShortcuts,
  SHORTCUTS,
  withoutUnusedCertificate,
} from './environment.ts';
import { explainIssue, reportIssue } from './messages.ts';
import { type Context, normalize, type Report } from './normalize.ts';
import { removeSecretsFromUrls } from './public-urls.ts';
import { type Config, schema } from './schema.ts';
import { explainUnreadVariables } from './unread-variables.ts';

export interface Reports {
  readonly fail: Report;
  readonly warn: Report;
  /** For a setting that `serve --check` cannot check here. */
  readonly skip: Report;
}

/** Checks what the schema cannot: settings that only a later part, such as the policy, can read. */
export type SettingsCheck = (config: Config, reports: Reports) => void;

/** A setting that could not be checked. */
export interface Unseen {
  /** Such as `redis.url`. */
  readonly setting: string;
  /** With the file, the line and the reason. */
  readonly message: string;
}

/** Problems without a line in the file come last. */
const NO_LINE = Number.MAX_SAFE_INTEGER;

/** Where the schema puts a value that stands alone, as in `cooldown: 7d`. */
const SHORT_FORM_KEYS: readonly unknown[] = ['default', 'host', 'repository', 0];

/**
 * Merges the defaults, the user's file and the environment, in this order.
 * @param onWarning is told what is accepted, but may not do what the user expects
 * @param onUnseen if it is given, a setting whose variable or secret file is missing is reported here, and gets a made-up
 *   value. Such a configuration is only good for checking.
 * @throws INVALID_REQUEST, which lists every problem with its file, line and key, and never a value
 */
export function loadSettings(
  file: string | undefined,
  env: NodeJS.ProcessEnv,
  check: SettingsCheck,
  onWarning: (message: string) => void,
  onUnseen?: (unseen: Unseen) => void,
): Config {
  const defaults = read(join(CONFIG_DIRECTORY, 'default.yaml')).value as Tree;
  const user = file ? read(file) : undefined;
  const describe = (path: readonly PropertyKey[], message: string): string => {
    const key = path.join('.');
    const variable = SHORTCUTS[key];
    const line = user?.findLine(path);
    const inFile = line ? `${file}:${line}` : file;
    return [variable && env[variable] ? variable : inFile, asWritten(path, user?.value).join('.'), message]
      .filter(Boolean)
      .join(': ');
  };
  const problems: { readonly line: number; readonly text: string }[] = [];
  const addProblem = (path: readonly PropertyKey[], message: string): number =>
    problems.push({ line: user?.findLine(path) ?? NO_LINE, text: describe(path, message) });
  // The settings that `normalize` has reported. Later messages about them would only describe their made-up values.
  const reported: (readonly PropertyKey[])[] = [];
  const isReported = (path: readonly PropertyKey[]): boolean =>
    reported.some((start) => start.every((key, index) => key === path[index]));
  const fail: Report = (path, message) => isReported(path) || addProblem(path, message);
  const warn: Report = (path, message) => isReported(path) || onWarning(describe(path, message));
  const skip: Report = (path, message) =>
    isReported(path) || onUnseen?.({ setting: path.join('.'), message: describe(path, message) });

  if (user && !user.value) warn([], 'it is empty, so Larder uses the defaults');
  const written = user?.value ?? {};
  if (!isTree(written)) throw unusable([`${file}: it holds no settings; write lines like "data: /var/lib/larder"`]);
  const context: Context = {
    directory: dirname(file ?? '.'),
    env,
    warn,
    fail: (path, message) => {
      addProblem(path, message);
      reported.push(path);
    },
    skip:
      onUnseen &&
      ((path, message) => {
        onUnseen({ setting: path.join('.'), message: describe(path, message) });
        reported.push(path);
      }),
  };
  for (const message of explainUnreadVariables(env, written)) onWarning(message);
  const shortcuts = readShortcuts(env);
  const settings = normalize(upgradeSettings(withoutUnusedCertificate(written, shortcuts), context), context);

  const { data: config, error } = schema.safeParse(merge(merge(defaults, settings), shortcuts), {
    error: explainIssue,
  });
  for (const issue of error?.issues ?? []) reportIssue(issue, fail);
  if (error && problems.length === 0)
    for (const { path } of error.issues) addProblem(path, 'the check needs this value; set its variable');
  if (config?.publicUrl) config.modules.hostname ??= new URL(config.publicUrl).host;
  if (config) check(config, { fail, warn, skip });
  if (config?.access.login && !config.publicUrl)
    fail(['access', 'login'], 'it needs publicUrl, to which the provider sends people back; add publicUrl');
  const adminToken = readAdminToken(env, {
    fail: (message) => problems.push({ line: NO_LINE, text: `LARDER_ADMIN_TOKEN: it ${message}` }),
    warn: (message) => onWarning(`LARDER_ADMIN_TOKEN: it ${message}`),
  });
  if (!config || problems.length > 0) throw unusable(problems.sort((a, b) => a.line - b.line).map(({ text }) => text));

  removeSecretsFromUrls(config, warn);
  if (config.tls.mode === 'off' && config.publicUrl === null) {
    warn(['publicUrl'], 'is not set, so the proxy that terminates TLS has to pass the Host header on');
  }
  if (adminToken) config.access.tokens.push({ name: 'admin', token: adminToken, roles: ['read', 'admin'] });
  addRegistryTokens(config, env, onWarning);
  return config;
}

/** Leaves out the last key of a path if the user has written the short form, which lacks that key. */
function asWritten(path: readonly PropertyKey[], written: unknown): readonly PropertyKey[] {
  const parent = path.slice(0, -1);
  const value = parent.reduce((node, key) => (node as Record<PropertyKey, unknown> | undefined)?.[key], written);
  const isShort = value !== undefined && typeof value !== 'object' && SHORT_FORM_KEYS.includes(path.at(-1));
  return isShort ? parent : path;
}

function read(path: string): YamlFile {
  const yaml = new YamlFile({ path, text: readText(path) }, 'core', { hasVariables: true });
  if (yaml.problems.length > 0) throw unusable(yaml.problems.map(({ line, message }) => `${path}:${line}: ${message}`));
  return yaml;
}

function readText(file: string): string {
  try {
    return decodeText(readFileSync(file));
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException;
    const fix =
      code === 'EACCES' ? 'run this as a user who may read it' : 'check the path in --config or LARDER_CONFIG';
    throw unusable([`${file} cannot be read: ${code}; ${fix}`]);
  }
}

function unusable(problems: readonly string[]): LarderError {
  return new ProblemList('the configuration cannot be used:', problems);
}

/** Maps are merged, and null removes an entry of a map; everything else is replaced. */
function merge(base: Tree, over: Tree): Tree {
  const merged = { ...base };
  for (const [key, value] of Object.entries(over)) {
    const below = merged[key];
    if (value === null && isTree(below)) delete merged[key];
    else merged[key] = isTree(below) && isTree(value) ? merge(below, value) : value;
  }
  return merged;
}
