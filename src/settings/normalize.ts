import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { isTree, type Tree } from '../terraform/syntax/yaml.ts';
import { canonicalKey, hasHostKeys, isHostSetting, NO_WILDCARDS } from './hosts.ts';
import { checkFile, isKeyOf, type Reporter, readSecret } from './named-files.ts';
import { explainPlaceholder } from './placeholders.ts';
import { ANY_KEY, allows, listNames, shapesAt } from './shapes.ts';
import { explainUnseenFile, substituteFor } from './unseen.ts';

export type Report = (path: readonly PropertyKey[], message: string) => void;

export interface Context {
  /** The directory of the configuration file. */
  readonly directory: string;
  readonly env: NodeJS.ProcessEnv;
  readonly fail: Report;
  readonly warn: Report;
  /** If it is given, a missing variable or secret file is reported here and is no failure. */
  readonly skip: Report | undefined;
}

const VARIABLE = /\$\{(\w+)\}/g;
const SECRET = /\.(?:token|clientSecret|secretAccessKey|accessKeyId)$|^github\.app\.key$/;
/** These keep a final line end, because without it they would name another store than before. */
const STORE_LOCATIONS = ['data', 's3.prefix'];

/**
 * Brings settings as people write them into the form that the schema expects: inserts variables, converts their text,
 * fills keys that have no value, and resolves paths.
 */
export function normalize(settings: Tree, context: Context): Tree {
  const normalized = normalizeMap(settings, [], context);
  const { tls } = normalized;
  if (isTree(tls) && ('cert' in tls || 'key' in tls) && !('mode' in tls)) tls['mode'] = 'files';
  return normalized;
}

function normalizeValue(value: unknown, path: PropertyKey[], context: Context): unknown {
  const shapes = shapesAt(path);
  if (value === undefined) {
    if (allows(shapes, 'null')) return null;
    if (allows(shapes, 'array')) return [];
    return allows(shapes, 'object') ? {} : null;
  }
  if (shapes.length === 0) return value; // the schema will report it
  if (typeof value === 'string') return normalizeText(value, path, context);
  if (isTree(value)) return normalizeMap(value, path, context);
  if (!Array.isArray(value)) return value;
  return value.map((item, index) => normalizeValue(item, [...path, index], context));
}

function normalizeMap(map: Tree, path: PropertyKey[], context: Context): Tree {
  const shapes = shapesAt(path);
  const isByHost = hasHostKeys(path);
  // With too little indentation, a host's `credentials` would be a valid registry of that name.
  const hostSettings = isByHost ? listNames([...path, ANY_KEY]) : [];
  const names = new Set<string>();
  const entries = Object.entries(map).map(([key, value]) => {
    const inner = [...path, key];
    if (hostSettings.includes(key)) context.fail(inner, "this is a setting of a host; indent it under the host's name");
    if (isByHost && key.includes('*')) context.warn(inner, NO_WILDCARDS);
    const name = canonicalKey(path, key, map, (message) => context.warn(inner, message));
    if (names.has(name)) context.warn(inner, `${name} occurs in two spellings; only the last counts`);
    names.add(name);
    // A section cannot be removed, so null leaves it as it is.
    const isSection = allows(shapesAt(inner), 'object') && shapes.some(({ required }) => required?.includes(key));
    return [name, normalizeValue(value === null && isSection ? undefined : value, inner, context)];
  });
  const normalized = Object.fromEntries(entries);
  if (['tls', 'clientCertificate'].includes(String(path.at(-1))) && !isKeyOf(normalized))
    context.fail([...path, 'key'], 'it is not the key of the first certificate in cert');
  return normalized;
}

function normalizeText(written: string, path: PropertyKey[], context: Context): unknown {
  const { env, fail, warn, skip } = context;
  const shapes = shapesAt(path);
  const isPath = shapes.some(({ format }) => format === 'path' || format === 'file');
  const placeholder = isPath ? undefined : explainPlaceholder(String(path.at(-1)), written);
  if (placeholder) fail(path, placeholder);
  else if (/\$\$|\$\{(?!\w+\})/.test(written)) warn(path, `only \${NAME} is replaced; any other $ stays as written`);

  const unset = Array.from(written.matchAll(VARIABLE), ([, name = '']) => name).filter(
    (name) => env[name] === undefined,
  );
  for (const name of unset) {
    const message = `the environment variable ${name} is not set`;
    if (skip) skip(path, message);
    else fail(path, `${message}; set it for the process that runs Larder`);
  }
  if (unset.length > 0) return substituteFor(shapes);

  const setting = path.join('.');
  // A value that was made with `echo`, or written as a YAML block, has a line end.
  const chomp = (value: string): string => (STORE_LOCATIONS.includes(setting) ? value : value.replace(/[\r\n]+$/, ''));
  const text = chomp(written.replace(VARIABLE, (_, name) => chomp(env[name] ?? '')));
  if (SECRET.test(setting)) return readSecret(setting, text, reporterFor(path, 'it', context));
  if (text.includes('*') && isHostSetting(path)) warn(path, NO_WILDCARDS);
  if (text === '' && isPath) warn(path, 'this path is empty; give it a value, or remove the line');
  else if (isPath) return resolvePath(text, path, context);
  if ((allows(shapes, 'integer') || allows(shapes, 'number')) && /^\d+(?:\.\d+)?$/.test(text.trim()))
    return Number(text);
  if (allows(shapes, 'boolean') && /^(?:true|false)$/i.test(text)) return text.toLowerCase() === 'true';
  return text;
}

/** Looks in the working directory, then beside the settings file. */
function resolvePath(text: string, path: PropertyKey[], context: Context): unknown {
  const { directory, warn, skip } = context;
  const setting = String(path.at(-1));
  const shapes = shapesAt(path);
  const [found, other] = [...new Set([resolve(text), resolve(directory, text)])].filter(existsSync);
  if (other) warn(path, `${found} is used, but ${other} exists too; write an absolute path`);
  if (/^(?:~\/|\$\w)/.test(text))
    warn(path, `~ and $NAME are not expanded in a path; write an absolute path, or begin it like \${HOME}/`);
  const isFile = shapes.some(({ format }) => format === 'file');
  const unseen = skip && isFile && explainUnseenFile(setting, found ?? text);
  if (unseen) {
    skip(path, unseen);
    return substituteFor(shapes);
  }
  if (found && isFile) checkFile(path.join('.'), found, reporterFor(path, found, context));
  return found ?? text;
}

/** @param subject the first word of each message */
function reporterFor(path: PropertyKey[], subject: string, { fail, warn }: Context): Reporter {
  return { fail: (text) => fail(path, `${subject} ${text}`), warn: (text) => warn(path, `${subject} ${text}`) };
}
