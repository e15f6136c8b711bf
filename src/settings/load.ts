import { readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type * as z from 'zod';
import { type LarderError, ProblemList } from '../errors.ts';
import { CONFIG_DIRECTORY } from '../installation.ts';
import { isTree, type Tree, YamlFile } from '../terraform/yaml.ts';
import { decodeText } from '../text.ts';
import { upgradeSettings } from './earlier-names.ts';
import { addTokens, readShortcuts, SHORTCUTS } from './environment.ts';
import { normalize, type Report } from './normalize.ts';
import { findPlaceholder } from './placeholders.ts';
import { removeSecretsFromUrls } from './public-urls.ts';
import { type Config, schema } from './schema.ts';

const TYPES: Record<string, string> = {
  string: 'text; put a number in quotes',
  boolean: 'true or false',
  array: 'a list, such as [a, b]',
  object: 'a map of settings',
  record: 'a map',
  int: 'a whole number',
  number: 'a number',
};

/** Checks what the schema cannot: settings that only a later part, such as the policy, can read. */
export type SettingsCheck = (config: Config, reports: { fail: Report; warn: Report }) => void;

/**
 * Merges the defaults, the user's file and the environment, in this order.
 * @param onWarning is told what is accepted, but may not do what the user expects
 * @throws INVALID_REQUEST, which lists every problem with its file, line and key, and never a value
 */
export function loadSettings(
  file: string | undefined,
  env: NodeJS.ProcessEnv,
  check: SettingsCheck,
  onWarning: (message: string) => void,
): Config {
  const defaults = read(join(CONFIG_DIRECTORY, 'default.yaml')).value as Tree;
  const user = file ? read(file) : undefined;
  const describe = (path: readonly PropertyKey[], message: string): string => {
    const key = path.join('.');
    const variable = SHORTCUTS[key];
    const line = user?.findLine(path);
    const inFile = line ? `${file}:${line}` : file;
    return [variable && env[variable] ? variable : inFile, key, message].filter(Boolean).join(': ');
  };
  const problems: string[] = [];
  const fail: Report = (path, message) => problems.push(describe(path, message));
  const warn: Report = (path, message) => onWarning(describe(path, message));

  if (user && !user.value) warn([], 'it is empty, so the defaults count');
  const written = user?.value ?? {};
  if (!isTree(written)) throw unusable([`${file}: it holds no settings; write lines like "data: /var/lib/larder"`]);
  const context = { directory: dirname(file ?? '.'), env, fail, warn };
  const settings = normalize(upgradeSettings(written, context), context);
  if (problems.length > 0) throw unusable(problems);

  const { data: config, error } = schema.safeParse(merge(merge(defaults, settings), readShortcuts(env)), {
    error: explainType,
  });
  for (const issue of error?.issues ?? []) report(issue, fail);
  if (config?.publicUrl) config.modules.hostname ??= new URL(config.publicUrl).host;
  if (config) check(config, { fail, warn });
  if (config?.access.login && !config.publicUrl)
    fail(['access', 'login'], 'it needs publicUrl, to which the provider sends people back');
  // Neither systemd's EnvironmentFile nor Docker's --env-file replaces variables.
  if (findPlaceholder(env['LARDER_ADMIN_TOKEN'] ?? ''))
    problems.push('LARDER_ADMIN_TOKEN: it holds a variable that nothing has replaced; set it to the secret itself');
  if (!config || problems.length > 0) throw unusable(problems);

  removeSecretsFromUrls(config, warn);
  if (config.tls.mode === 'off' && config.publicUrl === null) {
    warn(['publicUrl'], 'is not set, so the proxy that terminates TLS has to pass the Host header on');
  }
  addTokens(config, env, onWarning);
  return config;
}

function read(path: string): YamlFile {
  const yaml = new YamlFile({ path, text: readText(path) });
  if (yaml.problems.length > 0) throw unusable(yaml.problems.map(({ line, message }) => `${path}:${line}: ${message}`));
  return yaml;
}

function readText(file: string): string {
  try {
    return decodeText(readFileSync(file));
  } catch (error) {
    throw unusable([`${file} cannot be read: ${(error as NodeJS.ErrnoException).code}`]);
  }
}

function unusable(problems: readonly string[]): LarderError {
  return new ProblemList('the configuration cannot be used:', problems);
}

function explainType(issue: z.core.$ZodRawIssue): string | undefined {
  if (issue.code !== 'invalid_type') return undefined;
  if (issue.input === undefined) return 'is missing';
  if (issue.input === null) return 'has no value; give it one, or remove the line';
  return `must be ${TYPES[issue.expected] ?? issue.expected}`;
}

function report(issue: z.core.$ZodIssue, fail: Report): void {
  if (issue.code === 'unrecognized_keys') {
    for (const key of issue.keys) fail([...issue.path, key], 'unknown setting; config/default.yaml lists them all');
  } else {
    fail(issue.path, (issue.code === 'invalid_key' && issue.issues[0]?.message) || issue.message);
  }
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
