import { existsSync, readFileSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { type Document, LineCounter, parseDocument, visit } from 'yaml';
import * as z from 'zod';
import { parseHostname } from './address/address.ts';
import { LarderError } from './errors.ts';

const UNITS = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000, d: 86_400_000 };
const DURATION = /^(\d+(?:\.\d+)?)(ms|s|m|h|d)$/;

/** In milliseconds. */
const duration = z
  .string()
  .regex(DURATION, 'write it like 30s, 5m or 7d')
  .transform((text) => {
    const [, number, unit] = DURATION.exec(text) ?? [];
    return Number(number) * UNITS[unit as keyof typeof UNITS];
  });
/** In bytes. */
const size = z
  .string()
  .regex(/^\d+(?:\.\d+)?[MGT]B$/, 'write it like 500GB')
  .transform((text) => Number.parseFloat(text) * { M: 1e6, G: 1e9, T: 1e12 }[text.at(-2) as 'M' | 'G' | 'T']);
const hostname = z.string().transform((text, context) => {
  try {
    return parseHostname(text);
  } catch (error) {
    context.addIssue((error as Error).message);
    return z.NEVER;
  }
});
const file = z.string().refine(existsSync, 'there is no such file');
const secret = { token: z.string().min(1).optional(), tokenFile: file.optional() };

const upstream = z.strictObject({
  credentials: z
    .strictObject({ ...secret, forward: z.literal(true).optional() })
    .refine((options) => Object.keys(options).length <= 1, 'set one of token, tokenFile and forward')
    .default({}),
  ca: file.optional(),
  clientCertificate: z.strictObject({ cert: file, key: file }).optional(),
  privateNetwork: z.boolean().default(false),
  signatures: z.enum(['require', 'verify', 'ignore']).default('verify'),
  include: z.array(z.string()).default([]),
  exclude: z.array(z.string()).default([]),
});

/** Returns the schema for the publisher of a CLI. @param key the file with its public key */
const publisher = (key: string) =>
  upstream.extend({
    url: z.url({ protocol: /^https$/ }).optional(),
    key: file.default(resolve(import.meta.dirname, '../config', key)),
  });

const settings = z.strictObject({
  listen: z.strictObject({ host: z.string(), port: z.number('must be a number').int().min(0).max(65_535) }),
  tls: z.discriminatedUnion('mode', [
    z.strictObject({ mode: z.literal('selfsigned') }),
    z.strictObject({ mode: z.literal('files'), cert: file, key: file }),
    z.strictObject({ mode: z.literal('off') }),
  ]),
  publicUrl: z
    .url({ protocol: /^https?$/ })
    .transform((url) => url.replace(/\/+$/, ''))
    .nullable(),
  data: z.string(),
  redis: z.strictObject({ url: z.url({ protocol: /^rediss?$/ }).nullable() }),
  s3: z.strictObject({
    bucket: z.string().min(1).nullable(),
    prefix: z.string(),
    endpoint: z.url({ protocol: /^https?$/ }).nullable(),
    region: z.string().nullable(),
  }),
  upstreams: z.strictObject({
    default: hostname,
    hosts: z.record(hostname, upstream),
  }),
  clis: z.strictObject({
    'releases.hashicorp.com': publisher('hashicorp.asc').optional(),
    'get.opentofu.org': publisher('opentofu.asc').optional(),
  }),
  access: z.strictObject({
    anonymous: z.enum(['read', 'none']),
    tokens: z.array(
      z
        .strictObject({
          name: z.string(),
          ...secret,
          roles: z.array(z.enum(['read', 'admin'])).default(['read']),
          addresses: z.array(z.string()).optional(),
        })
        .refine(({ token, tokenFile }) => !token !== !tokenFile, 'set one of token and tokenFile'),
    ),
    links: z.strictObject({ lifetime: duration }),
  }),
  freshness: z.strictObject({
    discovery: duration,
    versions: duration,
    packages: duration,
    absent: duration,
    keep: duration,
  }),
  cooldown: duration.nullable(),
  limits: z.strictObject({ downloads: z.number().int().min(1), disk: size.nullable() }),
  git: z.record(
    z.string(),
    z
      .strictObject({
        ...secret,
        username: z.string().optional(),
        sshKey: file.optional(),
        knownHosts: file.optional(),
        ca: file.optional(),
        serve: z.array(z.string()).optional(),
      })
      // Else a token for modules would open all that it can read to every client.
      .transform(({ serve, ...host }) => ({
        ...host,
        serve: serve ?? (host.token || host.tokenFile || host.sshKey ? [] : ['*']),
      })),
  ),
  log: z.strictObject({
    level: z.enum(['debug', 'info', 'warn', 'error']),
    format: z.enum(['auto', 'text', 'json']),
    audit: z.string().nullable(),
  }),
});

const schema = settings.refine(({ tls, publicUrl }) => tls.mode !== 'off' || publicUrl !== null, {
  path: ['publicUrl'],
  message: 'clients need the https address of the proxy that terminates TLS',
});

export type Config = z.infer<typeof schema>;

/**
 * Returns a configured token. Reads its file for each use, so that a new token is used at once.
 * @param owner whom the token is for, named when its file cannot be read
 * @throws UPSTREAM_UNREACHABLE
 */
export async function readToken(
  { token, tokenFile }: { token?: string | undefined; tokenFile?: string | undefined },
  owner: string,
): Promise<string | undefined> {
  if (!tokenFile) return token;
  const text = await readFile(tokenFile, 'utf8').catch((cause) => {
    throw new LarderError('UPSTREAM_UNREACHABLE', `the token for ${owner} cannot be read`, { cause });
  });
  return text.trim();
}

/**
 * Merges the defaults, the user's file and the environment, in this order.
 * @throws INVALID_REQUEST, which lists every problem with its file, line and key, and never a value
 */
export function loadConfig(file: string | undefined, env: NodeJS.ProcessEnv): Config {
  const defaults = read(resolve(import.meta.dirname, '../config/default.yaml'), {});
  const user = file === undefined ? undefined : read(file, env);
  const merged = merge(merge(defaults.document.toJS(), user?.document.toJS() ?? {}), shortcuts(env));
  const parsed = schema.safeParse(merged);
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
