import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Document, LineCounter, parseDocument, visit } from 'yaml';
import { CONFIG_DIRECTORY, type Config, schema } from '../config.ts';
import { LarderError } from '../errors.ts';
import { checkRules } from '../policy/rules.ts';

/**
 * Merges the defaults, the user's file and the environment, in this order.
 * @throws INVALID_REQUEST, which lists every problem with its file, line and key, and never a value
 */
export function loadConfig(file: string | undefined, env: NodeJS.ProcessEnv): Config {
  const defaults = read(join(CONFIG_DIRECTORY, 'default.yaml'), {});
  const user = file === undefined ? undefined : read(file, env);
  const merged = merge(merge(defaults.document.toJS(), user?.document.toJS() ?? {}), shortcuts(env));
  const withRules = schema.transform((config, context) => {
    for (const problem of checkRules(config)) context.addIssue({ code: 'custom', ...problem });
    return config;
  });
  const parsed = withRules.safeParse(merged);
  if (parsed.success) {
    const { LARDER_ADMIN_TOKEN: token } = env;
    if (token) parsed.data.access.tokens.push({ name: 'admin', token, roles: ['read', 'admin'] });
    return parsed.data;
  }
  const problems = parsed.error.issues.flatMap((issue) => {
    if (issue.code === 'unrecognized_keys')
      return issue.keys.map((key) => describe(user, [...issue.path, key], 'unknown setting'));
    const message = issue.code === 'invalid_key' ? issue.issues[0]?.message : issue.message;
    return describe(user, issue.path, message ?? '');
  });
  throw new LarderError('INVALID_REQUEST', `the configuration cannot be used:\n${problems.join('\n')}`);
}

interface Source {
  readonly document: Document;
  /** Returns `FILE:LINE` of a position in the text. */
  place(offset: number): string;
}

function read(file: string, env: NodeJS.ProcessEnv): Source {
  const lineCounter = new LineCounter();
  const document = parseDocument(readText(file), { lineCounter, prettyErrors: false });
  const place = (offset: number) => `${file}:${lineCounter.linePos(offset).line}`;
  for (const { pos, message } of document.errors)
    throw new LarderError('INVALID_REQUEST', `${place(pos[0])}: ${message}`);
  visit(document, {
    Scalar: (_, node) => {
      if (typeof node.value !== 'string') return;
      node.value = node.value.replace(/\$\{(\w+)\}/g, (_, name) => {
        const value = env[name];
        if (value !== undefined) return value;
        throw new LarderError(
          'INVALID_REQUEST',
          `${place(node.range?.[0] ?? 0)}: the environment variable ${name} is not set`,
        );
      });
    },
  });
  return { document, place };
}

function readText(file: string): string {
  try {
    return readFileSync(file, 'utf8');
  } catch {
    throw new LarderError('INVALID_REQUEST', `${file} cannot be read`);
  }
}

/** Names the line of a setting, or of the nearest one above it that the file has. */
function describe(source: Source | undefined, path: readonly PropertyKey[], message: string): string {
  for (let length = path.length; source && length > 0; length -= 1) {
    const node = source.document.getIn(path.slice(0, length), true) as { range?: [number] } | undefined;
    if (node?.range) return `  ${source.place(node.range[0])}: ${path.join('.')}: ${message}`;
  }
  return `  ${path.join('.')}: ${message}`;
}

function shortcuts({ PORT, LARDER_DATA, REDIS_URL }: NodeJS.ProcessEnv) {
  return {
    ...(PORT && { listen: { port: Number(PORT) } }),
    ...(LARDER_DATA && { data: LARDER_DATA }),
    ...(REDIS_URL && { redis: { url: REDIS_URL } }),
  };
}

type Tree = Record<string, unknown>;

/** Maps are merged, and null removes an entry of a map; everything else is replaced. */
function merge(base: Tree, over: Tree): Tree {
  const isMap = (value: unknown): value is Tree => typeof value === 'object' && value !== null && !Array.isArray(value);
  const merged = { ...base };
  for (const [key, value] of Object.entries(over)) {
    const below = merged[key];
    if (value === null && isMap(below)) delete merged[key];
    else merged[key] = isMap(below) && isMap(value) ? merge(below, value) : value;
  }
  return merged;
}
