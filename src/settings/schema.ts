import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { Cron } from 'croner';
import * as z from 'zod';
import { parseHostname, parsePlatform } from '../address/address.ts';
import { parseAddressRange } from '../address/ip.ts';
import { parseRedisUrl } from '../address/redis-url.ts';
import { parseToolPatterns } from '../address/tool.ts';
import { explain, LarderError } from '../common/errors.ts';
import { decodeText } from '../common/text.ts';
import { CONFIG_DIRECTORY } from '../installation.ts';
import { cliNameSchema } from '../terraform/input.ts';
import { productsSchema } from './clis.ts';
import { duration, size } from './units.ts';

/** Returns a schema that reads a text with `parse`, and reports the error of `parse` as an invalid setting. */
const parsed = (parse: (text: string) => string) =>
  z.string().transform((text, context) => {
    try {
      return parse(text);
    } catch (error) {
      context.addIssue(explain(error));
      return z.NEVER;
    }
  });
const hostname = parsed(parseHostname).meta({ format: 'hostname' });
const addressRange = parsed((text) => parseAddressRange(text) && text).meta({ format: 'ip-range' });
const platforms = z.array(parsed(parsePlatform)).min(1, 'name a platform, such as linux_amd64');
const cron = parsed((text) => {
  try {
    if (new Cron(text, { mode: '5-part' }).nextRun() === null) throw new Error('this time never comes');
  } catch (error) {
    throw new Error(
      `${explain(error).replace(/^CronPattern: |, exactly five.*/g, '')}; write five fields, such as "30 2 * * 1-5"`,
    );
  }
  return text;
});
/** The loader makes settings with the formats `path` and `file` absolute. */
const path = z.string().meta({ format: 'path' });
const file = path
  .refine(existsSync, 'there is no such file, or this user may not open its directory; check the path')
  .meta({ format: 'file' });
const secret = { token: z.string().min(1).optional(), tokenFile: file.optional() };

const redis = z
  .strictObject({
    url: z
      .string()
      .refine(
        parseRedisUrl,
        'write it like redis://HOST:PORT, redis+sentinel://HOST,HOST/MASTER or redis+cluster://HOST,HOST',
      )
      .meta({ format: 'redis' })
      .nullable(),
    ca: file.nullable(),
    passwordFile: file.nullable(),
    sentinel: z
      .strictObject({ username: z.string().nullable(), password: z.string().nullable(), passwordFile: file.nullable() })
      .refine(({ password, passwordFile }) => !(password && passwordFile), 'set one of password and passwordFile'),
  })
  .refine(({ url, ca }) => !ca || !url || /^rediss/i.test(url), {
    path: ['ca'],
    message: 'it needs a url with TLS: rediss://',
  });

const s3 = z
  .strictObject({
    bucket: z
      .string()
      .min(1)
      .refine(
        (name) => !name.includes('://'),
        "write only the bucket's name; a path goes into s3.prefix, and a URL into s3.endpoint",
      )
      .nullable(),
    prefix: z.string(),
    endpoint: z.url({ protocol: /^https?$/ }).nullable(),
    region: z.string().nullable(),
    pathStyle: z.boolean().nullable(),
    accessKeyId: z.string().min(1).nullable(),
    secretAccessKey: z.string().min(1).nullable(),
    secretAccessKeyFile: file.nullable(),
    redirect: z.boolean(),
    cache: size,
  })
  .refine(
    (keys) => [keys.secretAccessKey, keys.secretAccessKeyFile].filter(Boolean).length === (keys.accessKeyId ? 1 : 0),
    'set accessKeyId with one of secretAccessKey and secretAccessKeyFile, or none of them',
  );

/** The URL of a mirror that is asked in place of a host. A slash at its end is removed. */
const replacementUrl = z
  .url({ protocol: /^https$/, abort: true })
  .refine((url) => !/[@?#]/.test(url), 'it can have no login and no query; set a token instead')
  .transform((url) => new URL(url).href.replace(/\/+$/, ''));

/** A host that is given by its name alone gets the registry's token. */
const archiveHost = z.preprocess(
  (value) => (typeof value === 'string' ? { host: value } : value),
  z
    .strictObject({ host: hostname, username: z.string().min(1).optional(), ...secret })
    .refine(({ token, tokenFile }) => !(token && tokenFile), 'set one of token and tokenFile'),
);

const upstream = z.strictObject({
  ...secret,
  credentials: z
    .strictObject({ ...secret, forward: z.boolean().optional(), archiveHosts: z.array(archiveHost).optional() })
    .refine(
      ({ token, tokenFile, forward }) => [token, tokenFile, forward].filter(Boolean).length <= 1,
      'set one of token, tokenFile and forward',
    )
    .default({}),
  ca: file.optional(),
  clientCertificate: z.strictObject({ cert: file, key: file }).optional(),
  privateNetwork: z.boolean().default(false),
  signatures: z.enum(['require', 'verify', 'ignore']).default('verify'),
  include: z.array(z.string()).default([]),
  exclude: z.array(z.string()).default([]),
});

/** Moves a `token` or `tokenFile` that stands directly on an upstream into its `credentials`. */
function moveToken<Upstream extends z.output<typeof upstream>>(
  { token, tokenFile, ...settings }: Upstream,
  context: z.RefinementCtx,
): Omit<Upstream, 'token' | 'tokenFile'> {
  if (!token && !tokenFile) return settings;
  const { credentials } = settings;
  if ((token && tokenFile) || credentials.token || credentials.tokenFile || credentials.forward) {
    const message = 'set one of token, tokenFile and forward, either here or under credentials';
    context.addIssue({ code: 'custom', path: [token ? 'token' : 'tokenFile'], message });
  }
  return { ...settings, credentials: { ...credentials, ...(token ? { token } : { tokenFile }) } };
}

/** Returns the schema for the publisher of a CLI. @param key the file with its public key */
const publisher = (key: string) =>
  upstream.extend({
    url: z.url({ protocol: /^https$/ }).optional(),
    key: file.default(resolve(CONFIG_DIRECTORY, key)),
  });

const registry = upstream.extend({
  dates: z.boolean().optional(),
  url: replacementUrl.optional(),
  services: z.partialRecord(z.enum(['providers.v1', 'modules.v1']), replacementUrl).optional(),
});

const toolPattern = parsed((text) => parseToolPatterns(text) && text);

const tools = z.strictObject({
  releases: z.array(
    z.preprocess(
      (value) => (typeof value === 'string' ? { repository: value } : value),
      z.strictObject({
        repository: toolPattern,
        key: file.optional(),
        checksums: z
          .string()
          .regex(/^[\w.+*-]+$/, 'write the name of a file, such as SHA256SUMS or "*_checksums.txt"')
          .optional(),
        private: z.boolean().default(false),
      }),
    ),
  ),
  exclude: z.array(toolPattern),
  miseVerifies: z.boolean(),
  github: z
    .strictObject({ ...secret, ca: file.optional(), url: replacementUrl.optional() })
    .refine(({ token, tokenFile }) => !(token && tokenFile), 'set one of token and tokenFile'),
});

const githubId = z.union(
  [z.int().positive().transform(String), z.string().regex(/^[\w.]+$/)],
  'write the ID that GitHub shows',
);

const github = z
  .strictObject({
    ...secret,
    app: z
      .strictObject({
        id: githubId,
        key: z.string().min(1).optional(),
        keyFile: file.optional(),
        installation: githubId.optional(),
      })
      .refine(({ key, keyFile }) => !key !== !keyFile, 'set one of key and keyFile')
      .optional(),
    ca: file.optional(),
  })
  .refine(
    ({ token, tokenFile, app }) => [token, tokenFile, app].filter(Boolean).length <= 1,
    'set one of token, tokenFile and app',
  );

/** What a client may do. Without addresses it may read all of them. The roles warm and publish include read. */
export const rights = {
  roles: z
    .array(z.enum(['read', 'admin', 'refresh', 'warm', 'publish']))
    .overwrite((roles) => {
      const includesRead = roles.includes('warm') || roles.includes('publish');
      return includesRead && !roles.includes('read') ? ['read' as const, ...roles] : roles;
    })
    .default(['read']),
  addresses: z.array(z.string()).optional(),
};

const claimValues = z.preprocess(
  (value) => [value].flat().map((each) => (typeof each === 'number' || typeof each === 'boolean' ? `${each}` : each)),
  z.array(z.string('write a text; name a nested claim like kubernetes.io.namespace').min(1)).min(1, 'give it a value'),
);
const claimRules = z
  .array(z.strictObject({ claims: z.record(z.string(), claimValues), name: z.string().min(1).optional(), ...rights }))
  .min(1, 'add a rule, or nobody gets in');
const httpsUrl = z.url({ protocol: /^https$/, error: 'write a URL that begins with https://' });

const issuer = z
  .strictObject({
    issuer: z.string().min(1),
    audience: z.string().min(1),
    keysUrl: httpsUrl.optional(),
    keysFile: file.optional(),
    tokenFile: file.optional(),
    ca: file.optional(),
    rules: claimRules,
  })
  .refine(({ keysUrl, keysFile }) => !(keysUrl && keysFile), 'set one of keysUrl and keysFile')
  .refine(({ issuer, keysUrl, keysFile }) => keysUrl || keysFile || httpsUrl.safeParse(issuer).success, {
    path: ['issuer'],
    message: 'write a URL that begins with https://, or set keysUrl or keysFile',
  });

const login = z
  .strictObject({
    issuer: httpsUrl,
    clientId: z.string().min(1),
    clientSecret: z.string().min(1).optional(),
    clientSecretFile: file.optional(),
    ca: file.optional(),
    scopes: z.array(z.string()).default(['profile', 'email']),
    lifetime: duration.refine((ms) => ms > 0, 'must be above 0s').prefault('30d'),
    rules: claimRules,
  })
  .refine((keys) => !(keys.clientSecret && keys.clientSecretFile), 'set one of clientSecret and clientSecretFile');

/** The reason of a block. It has to fit into a list of warnings and into the status line of an answer. */
export const blockReason = z
  .string()
  .trim()
  .min(1)
  .max(500)
  .regex(/^\P{Cc}*$/u, 'write it in one line');

const cooldown = z.strictObject({
  default: duration.nullable().default(null),
  patterns: z.array(z.strictObject({ address: z.string(), age: duration.nullable() })).default([]),
  allow: z.array(z.string()).default([]),
  undated: z.enum(['offer', 'hold']).default('offer'),
});

/** A text alone is its repository. `checkNamespaces` checks the templates. */
const ownNamespace = z.preprocess(
  (value) => (typeof value === 'string' ? { repository: value } : value),
  z
    .strictObject({
      repository: z.string().optional(),
      tag: z.string("write a text in quotes, such as '{name}/v{version}'").default('{version}'),
      directory: z.string("write a text in quotes, such as '{name}'").default(''),
      include: z.array(z.string(), 'write a list of paths, such as [go.mod, pkg]').optional(),
      system: z
        .string()
        .regex(/^[a-z0-9]{1,64}$/, 'write lower-case letters and digits, such as aws')
        .optional(),
      registry: hostname.optional(),
      anonymous: z.enum(['read', 'none']).default('none'),
    })
    .refine(
      ({ repository, registry }) => (repository === undefined) !== !registry,
      'set one of repository and registry',
    )
    .refine(
      ({ registry, tag, directory, include, system }) =>
        !registry || (tag === '{version}' && !directory && !include && !system),
      'tag, directory and system need a repository; with registry, the other mirror has them',
    ),
);
const namespaceName = z
  .string()
  .regex(/^[a-z0-9](?:[a-z0-9_-]{0,62}[a-z0-9])?$/, 'write lower-case letters, digits, dashes and underscores');

const providerNamespaceName = z
  .string()
  .regex(
    /^(?:[a-z0-9][a-z0-9.-]*(?::(?!443\/)[1-9]\d*)?\/)?[a-z0-9]+(?:-[a-z0-9]+)*$/,
    'write it like platform or terraform.local/acme, in lower case and without underscores',
  );
const providerNamespace = z.strictObject({
  registry: hostname.optional(),
  anonymous: z.enum(['read', 'none']).default('none'),
});

export const schema = z.strictObject({
  listen: z.strictObject({
    host: z
      .string()
      .refine(
        (host) => !/^[^:]*:\d+$|[/[]/.test(host),
        'write only an address, such as 0.0.0.0 or "::"; the port goes into listen.port',
      ),
    port: z.number().int().min(0).max(65_535),
    drainDelay: duration.nullable(),
    keepAlive: duration,
  }),
  tls: z.discriminatedUnion('mode', [
    z.strictObject({ mode: z.literal('selfsigned') }),
    z.strictObject({ mode: z.literal('files'), cert: file, key: file }),
    z.strictObject({ mode: z.literal('off') }),
  ]),
  name: z
    .string('write a short text, such as Staging')
    .trim()
    // Emoji and Persian words contain invisible joiners.
    .regex(/^(?:\P{C}|\p{Join_Control}){1,40}$/u, 'write one line of 1 to 40 characters, such as Staging')
    .nullable(),
  publicUrl: z
    .url({
      protocol: /^https?$/,
      error: 'write a complete URL that begins with https://, such as https://larder.corp.example',
    })
    .transform((url) => url.replace(/\/+$/, ''))
    .nullable(),
  trustedProxies: z.array(addressRange),
  data: path,
  storeId: z.guid('write the ID that larder status shows').toLowerCase().nullable(),
  sealed: z.boolean(),
  redis,
  s3,
  upstreams: z.strictObject({
    default: hostname,
    cliConfig: file.nullable(),
    hosts: z.record(hostname, registry.transform(moveToken)),
  }),
  clis: z.strictObject({
    'releases.hashicorp.com': publisher('hashicorp.asc')
      .extend({ products: productsSchema })
      .transform(moveToken)
      .optional(),
    'get.opentofu.org': publisher('opentofu.asc').transform(moveToken).optional(),
  }),
  github,
  tools,
  access: z.strictObject({
    anonymous: z.enum(['read', 'none']),
    tokens: z.array(
      z
        .strictObject({
          name: z.string(),
          ...secret,
          sha256: z
            .string()
            .regex(/^[0-9a-f]{64}$/i, 'write it as 64 hexadecimal digits')
            .toLowerCase()
            .optional(),
          ...rights,
        })
        .refine(
          ({ token, tokenFile, sha256 }) => [token, tokenFile, sha256].filter(Boolean).length === 1,
          'set one of token, tokenFile and sha256',
        ),
    ),
    issuers: z.array(issuer),
    login: login.nullable(),
    links: z.strictObject({ lifetime: duration }),
    jobTokens: z.strictObject({ lifetime: duration }),
  }),
  freshness: z
    .strictObject({
      discovery: duration,
      versions: duration,
      releases: duration,
      packages: duration.optional(),
      absent: duration,
      keep: duration,
    })
    .transform(({ releases, packages = releases, ...others }) => ({ ...others, packages })),
  cooldown: z.preprocess((value) => (typeof value === 'object' && value ? value : { default: value }), cooldown),
  policy: z.strictObject({ block: z.array(z.strictObject({ pattern: z.string(), reason: blockReason })) }),
  limits: z.strictObject({
    downloads: z.number().int().min(1),
    downloadStall: duration.refine((ms) => ms >= 1_000 && ms <= 6 * 3_600_000, 'must be between 1s and 6h'),
    refreshesPerSecond: z.number('write a number such as 1 or 0.2; 0 turns it off').min(0).max(100),
    disk: size.nullable(),
    metadataDeadline: duration.refine(
      (ms) => ms > 0 && ms <= 9_000,
      'must be above 0s and at most 9s: clients give up after 10s',
    ),
  }),
  warm: z.strictObject({
    client: cliNameSchema.nullable(),
    platforms: platforms.nullable(),
    follow: z.array(z.string()),
    mirrorNames: z.array(hostname),
    concurrency: z.number().int().min(1).nullable(),
    schedules: z.array(z.strictObject({ file, cron, platforms: platforms.optional() })),
  }),
  providers: z.strictObject({ namespaces: z.record(providerNamespaceName, providerNamespace) }),
  modules: z.strictObject({
    namespaces: z.record(namespaceName, ownNamespace),
    hostname: hostname.nullable(),
    unsupported: z.enum(['pass', 'refuse']),
    limits: z.strictObject({ download: size, unpacked: size, files: z.number().int().min(1), time: duration }),
  }),
  git: z.record(
    z.string(),
    z
      .strictObject({
        ...secret,
        username: z.string().optional(),
        private: z.boolean().optional(),
        httpVersion: z.enum(['HTTP/1.1', 'HTTP/2']).optional(),
        sshKey: file.optional(),
        knownHosts: file.optional(),
        ca: file.optional(),
        url: replacementUrl.optional(),
        registries: z.array(hostname).optional(),
        serve: z.array(z.string()).optional(),
      })
      // A host with credentials serves no repository by default. Otherwise a token that is meant for the sources of
      // modules would open all that it can read to every client.
      .transform(({ serve, ...host }) => ({
        ...host,
        serve: serve ?? (hasGitCredentials(host) ? [] : ['*']),
      })),
  ),
  log: z.strictObject({
    level: z.enum(['debug', 'info', 'warn', 'error']),
    format: z.enum(['auto', 'text', 'json']),
    audit: path.nullable(),
  }),
});

export type Config = z.infer<typeof schema>;

/** Whether the settings of a git host give it credentials that open private repositories. */
export function hasGitCredentials(
  host: Partial<Record<'token' | 'tokenFile' | 'sshKey' | 'private', unknown>>,
): boolean {
  return Boolean(host.token || host.tokenFile || host.sshKey || host.private);
}

/** The token files that have held a token. One that has always been empty means "no token", as for an optional secret. */
const filledTokenFiles = new Set<string>();

/**
 * Returns a configured token. Reads its file for each use, so that a new token is used at once.
 * @param owner whom the token is for, named when its file cannot be read
 * @throws UPSTREAM_UNREACHABLE, also while a rotation has emptied the file, because a request without the token could get a false 404
 */
export async function readToken(
  { token, tokenFile }: { token?: string | undefined; tokenFile?: string | undefined },
  owner: string,
): Promise<string | undefined> {
  if (!tokenFile) return token;
  const bytes = await readFile(tokenFile).catch((cause) => {
    throw new LarderError('UPSTREAM_UNREACHABLE', `the token for ${owner} cannot be read`, { cause });
  });
  const text = decodeText(bytes).trim();
  if (text) filledTokenFiles.add(tokenFile);
  if (text || !filledTokenFiles.has(tokenFile)) return text;
  const hint = 'write the token into it, or restart the mirror to go on without one';
  throw new LarderError('UPSTREAM_UNREACHABLE', `the file with the token for ${owner} is empty`, { hint });
}
