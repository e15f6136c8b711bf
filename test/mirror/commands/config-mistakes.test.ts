import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { loadConfig } from '../../../src/cli/server/load-config.ts';
import { runCommand } from '../../support/in-process.ts';
import { temporaryDirectory } from '../../support/resources.ts';

const directory = temporaryDirectory();
const file = join(directory, 'larder.yaml');
const [cert, key] = ['server.pem', 'server.key'].map((name) => join(inject('identity'), name));
const tokenFile = join(temporaryDirectory(), 'token');
writeFileSync(tokenFile, 'hunter2\n');
const HOST = 'upstreams:\n  hosts:\n    a.example:\n';

async function check(text: string, env: NodeJS.ProcessEnv = {}) {
  writeFileSync(file, text);
  const { exitCode, output } = await runCommand(['serve', '--check', '--config', file], env);
  return { exitCode, output: output.replaceAll(`${directory}/`, '') };
}

function load(text: string, env: NodeJS.ProcessEnv = {}) {
  writeFileSync(file, text);
  return loadConfig(file, env);
}

test.for([
  ['publicURL: https://a.example', '1: publicURL: unknown setting; did you mean publicUrl?'],
  ['public_url: https://a.example', '1: public_url: unknown setting; did you mean publicUrl?'],
  ['cooldwon: 7d', '1: cooldwon: unknown setting; did you mean cooldown?'],
  ['upstream:\n  hosts: {}', '1: upstream: unknown setting; did you mean upstreams?'],
  ['logging:\n  level: debug', '1: logging: unknown setting; did you mean log?'],
  ['auth:\n  anonymous: none', '1: auth: unknown setting; did you mean access?'],
  ['limit:\n  disk: 5GB', '1: limit: unknown setting; did you mean limits?'],
  ['tls:\n  certFile: a.pem', '2: tls.certFile: unknown setting; did you mean cert?'],
  [
    `${HOST}      privatenetwork: true`,
    '4: upstreams.hosts.a.example.privatenetwork: unknown setting; did you mean privateNetwork?',
  ],
  [
    'access:\n  tokens:\n    - { name: ci, token: hunter2, role: [read] }',
    '3: access.tokens.0.role: unknown setting; did you mean roles?',
  ],
  [
    'log:\n  colour: true',
    '2: log.colour: unknown setting; the settings here are level, format, audit (docs/settings.md)',
  ],
  ['sealed: false\nlogin:\n  clientId: a', '2: login: unknown setting here; move it to access.login'],
  ['port: 443', '1: port: unknown setting here; move it to listen.port'],
  ['redisUrl: redis://:hunter2@a', '1: redisUrl: unknown setting here; move it to redis.url'],
  ['listen:\n  publicUrl: https://a.example', '2: listen.publicUrl: unknown setting here; move it to publicUrl'],
  [
    `${HOST}      forward: true`,
    '4: upstreams.hosts.a.example.forward: unknown setting here; move it to upstreams.hosts.HOST.credentials.forward',
  ],
  [
    'upstreams:\n  a.example: {}',
    '2: upstreams.a.example: unknown setting here; move a registry under upstreams.hosts, and a git host under git',
  ],
  [
    `${HOST}    credentials:\n      token: hunter2`,
    "4: upstreams.hosts.credentials: this is a setting of a host; indent it under the host's name",
  ],
  ['git:\n  token: hunter2', "2: git.token: this is a setting of a host; indent it under the host's name"],
  ['limits.disk: 5GB', '1: limits.disk: unknown setting; a key cannot have dots, so write limits: { disk: ... }'],
  [
    'proxy: http://me:hunter2@proxy:3128',
    '1: proxy: unknown setting; for an egress proxy, set the variables HTTPS_PROXY and NO_PROXY; for a reverse proxy, set publicUrl and trustedProxies',
  ],
  [
    'adminToken: hunter2',
    '1: adminToken: unknown setting; set the variable LARDER_ADMIN_TOKEN, or add a token with roles: [read, admin] to access.tokens',
  ],
  [
    `${HOST}      insecure: true`,
    "4: upstreams.hosts.a.example.insecure: unknown setting; Larder always verifies certificates; set ca for the host to its CA's PEM file",
  ],
  [
    `tls:\n  mode: selfsigned\n  cert: ${cert}`,
    '3: tls.cert: this is used only with mode: files; change tls.mode, or remove this line',
  ],
  [`tls:\n  cert: ${cert}`, '1: tls.key: is missing; add it'],
  ['tls:\n  mode: file', '2: tls.mode: must be one of selfsigned, files, off; did you mean files?'],
  ['tls: off', '1: tls: must be a map; put the value under one of mode, cert, key'],
  ['log:\n  level: INFO', '2: log.level: must be one of debug, info, warn, error; did you mean info?'],
  ['access:\n  anonymous: false', '2: access.anonymous: must be one of read, none'],
  [
    'redis:\n  host: a.example',
    '2: redis.host: unknown setting; put it into redis.url, as in redis://USER:PASSWORD@HOST:PORT/DATABASE',
  ],
  [
    'log:\n  file: a.log',
    '2: log.file: unknown setting; the settings here are level, format, audit (docs/settings.md)',
  ],
  [
    `${HOST}      port: 8443`,
    "4: upstreams.hosts.a.example.port: unknown setting; write the port in the host's name, as in host.corp.example:8443",
  ],
  [
    's3:\n  bucket: s3://b/p',
    "2: s3.bucket: write only the bucket's name; a path goes into s3.prefix, and a URL into s3.endpoint",
  ],
  [
    'warm:\n  platforms: [linux/amd64]',
    '2: warm.platforms.0: "linux/amd64" is not a valid platform; write it like linux_amd64',
  ],
  [
    `warm:\n  schedules: [{ file: ${cert}, cron: daily }]`,
    `2: warm.schedules.0.cron: invalid configuration format ('daily'); write five fields, such as "30 2 * * 1-5"`,
  ],
  [
    'github:\n  token: {{ .Values.token }}',
    `2: github.token: this is a template that nothing has filled in; write the value, or \${NAME} for an environment variable`,
  ],
  ['github:\n  token: "hunter2\nsealed: true\n', '2: the " in this line is not closed; add "'],
  ['trustedProxies: [10.0.0.7\nsealed: true\n', '1: the [ in this line is not closed; add ]'],
  ['```yaml\nsealed: true\n```', '1: this line is the fence of a Markdown code block; remove it'],
  ['sealed:\u00A0true\ndata: a', '1: this line has a no-break space; replace it with a plain one'],
  ['sealed: yes', '1: sealed: must be true or false'],
  [
    'publicUrl: larder.corp.example',
    '1: publicUrl: write a complete URL that begins with https://, such as https://larder.corp.example',
  ],
  [
    'publicUrl: larder.corp.example:8443',
    '1: publicUrl: write a complete URL that begins with https://, such as https://larder.corp.example',
  ],
  ['s3:\n  endpoint: minio:9000', '2: s3.endpoint: write a complete URL that begins with https://'],
  [
    `${HOST}      url: http://b.example`,
    '4: upstreams.hosts.a.example.url: write a complete URL that begins with https://',
  ],
  [
    'listen:\n  host: 0.0.0.0:443',
    '2: listen.host: write only an address, such as 0.0.0.0 or "::"; the port goes into listen.port',
  ],
  ['listen:\n  port: 84430', '2: listen.port: must be at most 65535'],
  [
    'listen:\n  port:443',
    '1: listen: must be a map; write each setting under it as "NAME: VALUE", with a space after the colon',
  ],
  ['limits:\n  disk: 80', '2: limits.disk: write it like 500GB or 2TiB'],
  ['cooldown: 1M', '1: cooldown: write it like 30s, 5m or 7d'],
  ['cooldown:\n  default: 1M', '2: cooldown.default: write it like 30s, 5m or 7d'],
  ['trustedProxies: 10.0.0.7', '1: trustedProxies: must be a list, such as [a, b]'],
  ['access:\n  tokens:\n    name: ci', '2: access.tokens: must be a list; begin each entry with "- "'],
  [
    'upstreams:\n  hosts:\n    - a.example',
    '2: upstreams.hosts: must be a map, not a list; write each entry as "NAME: ..." without a dash or brackets',
  ],
  [
    `${HOST}      token: hunter2\n      credentials: { forward: true }`,
    '4: upstreams.hosts.a.example.token: set one of token, tokenFile and forward, either here or under credentials',
  ],
  [
    `${HOST}      ca: nowhere.pem`,
    '4: upstreams.hosts.a.example.ca: there is no such file, or this user may not open its directory; check the path',
  ],
  [
    'freshness:\n  releases: 1d\n  packages: 2d',
    '3: freshness.packages: this is the older name of freshness.releases, which is set too; keep one',
  ],
  ['listen:\n\tport: 443', '2: this line is indented with a tab; use spaces'],
  [
    'listen:\n    port: 443\n  host: "::"',
    '3: check this line and the one above: keys of one section need the same indentation, and each key ends with a colon and a space',
  ],
  [
    'listen:\n  port: 443\n    host: "::"',
    '2: a key cannot have both a value and keys under it; check the indentation of the next line, or put a value that contains ": " in quotes',
  ],
  ['data: "C:\\larder"', '1: a backslash has a meaning inside double quotes; use single quotes'],
])('the message names the line and the fix: %j', async ([text, message]) => {
  expect(await check(text)).toEqual({
    exitCode: 1,
    output: `larder: the configuration cannot be used:\n  larder.yaml:${message}\n`,
  });
});

test('a start names a missing variable and the other mistakes together', () => {
  expect(() => load(`redis:\n  url: \${URL}\nport: 1`)).toThrow(
    /yaml:2: redis.url: the environment variable URL is not set; set it .*\n.*yaml:3: port: [^\n]*$/,
  );
});

test.for([
  ['limits: { disk: 80G }', { limits: { disk: 80e9 } }],
  ['limits: { disk: 80Gi }', { limits: { disk: 80 * 2 ** 30 } }],
  ['limits: { disk: 1.5 tb }', { limits: { disk: 1.5e12 } }],
  ['name: Lab \u{1F469}\u200D\u{1F52C}', { name: 'Lab \u{1F469}\u200D\u{1F52C}' }],
  ['cooldown: 1w', { cooldown: { default: 604_800_000 } }],
  ['freshness: { versions: 1h30m, absent: 500ms }', { freshness: { versions: 5_400_000, absent: 500 } }],
  ['freshness: { releases: 2h }', { freshness: { packages: 7_200_000 } }],
  ['freshness: { packages: 2h }', { freshness: { packages: 7_200_000 } }],
  [`tls: { cert: ${cert}, key: ${key} }`, { tls: { mode: 'files', cert, key } }],
  [`github: { token: \${X}, ca: ${cert} }`, { github: { token: 'a, b}', ca: cert } }],
  [`warm: { mirrorNames: [\${N}.example, '\${N}.test'] }`, { warm: { mirrorNames: ['m.example', 'm.test'] } }],
  [`${HOST}      token: \${X}`, { upstreams: { hosts: { 'a.example': { credentials: { token: 'a, b}' } } } } }],
  [
    `clis: { get.opentofu.org: { tokenFile: ${tokenFile} } }`,
    { clis: { 'get.opentofu.org': { credentials: { tokenFile } } } },
  ],
] as const)('this spelling works: %j', ([text, expected]) => {
  expect(load(text, { X: 'a, b}', N: 'm' })).toMatchObject(expected);
});

test('--check says what the mirror would run with, and creates nothing', async () => {
  const home = temporaryDirectory();
  const text = `tls: { cert: ${cert}, key: ${key} }\nlimits: { disk: 80Gi }\nlog: { audit: ${home}/audit.log }`;
  const env = { HOME: home, LARDER_DATA: `${home}/data`, REDIS_URL: 'rediss://me:hunter2@redis.example.test' };
  expect(await check(text, env)).toEqual({
    exitCode: 0,
    output: `  Address    0.0.0.0:8443 (all interfaces), HTTPS with your certificate
  Readers    anyone who can reach this address; set access.anonymous: none to require a token
  Store      ${home}/data
  Limit      80 GiB
  Redis      redis.example.test:6379, with TLS
  Variables  LARDER_DATA overrides data, REDIS_URL overrides redis.url

larder.yaml is valid.
`,
  });
  expect(readdirSync(home)).toEqual([]);
});

const WITH_SECRETS = `publicUrl: \${URL}
tls: { cert: ${directory}/mounted/tls.crt, key: tls.key }
redis: { url: "redis://:\${PASSWORD}@redis.example.test" }
limits: { disk: \${DISK}, downloads: \${DOWNLOADS} }
modules: { namespaces: { platform: \${REPOSITORY} } }
access:
  anonymous: \${ANONYMOUS}
  tokens: [{ name: ci, tokenFile: ci-token }, { name: ops, sha256: \${HASH} }]
  login: { issuer: \${ISSUER}, clientId: larder, clientSecret: \${SECRET}, rules: [{ claims: { groups: a } }] }
`;

test('--check names the variables and files that it cannot see, and shows no made-up value', async () => {
  const { exitCode, output } = await check(WITH_SECRETS);
  expect(exitCode, output).toBe(0);
  for (const [, name] of WITH_SECRETS.matchAll(/\$\{(\w+)\}/g))
    expect(output).toMatch(new RegExp(`^not checked: larder.yaml:\\d: .* variable ${name} is not set$`, 'm'));
  expect(output).toContain('not checked: larder.yaml:8: access.tokens.0.tokenFile: the file does not exist here');
  for (const label of ['Readers', 'Limit', 'Redis'])
    expect(output).toMatch(new RegExp(`^  ${label} +not checked$`, 'm'));
  expect(output).toContain('larder.yaml is valid, as far as it can be checked here: 12 settings could not be seen.');
  expect(output).not.toContain('unseen');
});

test('--check does not print a token or a key that stands in place of its path', async () => {
  const withToken = await check(`github: { tokenFile: \${TOKEN} }`, { TOKEN: 'ghp_secret' });
  expect(withToken.output).toContain('not checked: larder.yaml:1: github.tokenFile: the file does not exist here');
  const KEY = '-----BEGIN PRIVATE KEY-----\nsecret\n-----END PRIVATE KEY-----\n';
  const withKey = await check(`tls: { cert: ${cert}, key: \${KEY} }`, { KEY });
  expect(withKey).toEqual({ exitCode: 1, output: expect.stringContaining('tls.key: there is no such file') });
  expect(withToken.output + withKey.output).not.toContain('secret');
});

test('--check finds a mistake between settings although secrets are missing', async () => {
  const { exitCode, output } = await check(`${WITH_SECRETS}git:\n  github.com: { private: true }`);
  expect(exitCode).toBe(1);
  expect(output).toContain('larder.yaml:11: git.github.com.private: it needs github.token or github.app');
});

test('--check gives no verdict when it cannot go on without a variable', async () => {
  const { exitCode, output } = await check(`warm: { platforms: [\${PLATFORM}] }`);
  expect(exitCode).toBe(1);
  expect(output).toContain('larder.yaml:1: warm.platforms.0: the check needs this value; set its variable');
});

test('--check reads the certificate', async () => {
  const { exitCode, output } = await check(`tls: { cert: ${cert}, key: ${cert} }`);
  expect(exitCode).toBe(1);
  expect(output).toContain('holds no key in PEM format');
});

const STORE_ID = '11111111-1111-4111-8111-111111111111';
mkdirSync(join(directory, 'store/state'), { recursive: true });
writeFileSync(join(directory, 'store/state/store-id'), `${STORE_ID}\n`);
writeFileSync(join(directory, 'broken.tfrc'), 'credentials "a.example" { token = "hunter2');
writeFileSync(join(directory, 'good.tfrc'), 'credentials "a.example" { token = "hunter2" }');

test.for([
  ['data: good.tfrc', 1, 'larder.yaml:1: data: good.tfrc is a file; name a directory'],
  [`data: ${directory}/good.tfrc/data`, 1, 'larder.yaml:1: data: good.tfrc is a file; name a directory'],
  [`data: store\nstoreId: ${STORE_ID}`, 0, 'larder.yaml is valid.'],
  [`data: store\nstoreId: ${STORE_ID.replace('1', '2')}`, 1, 'yaml:2: storeId: the store in store has another ID'],
  [`data: store/state\nstoreId: ${STORE_ID}`, 1, 'larder.yaml:2: storeId: store/state holds no store'],
  [`data: ${directory}/a\nstoreId: ${STORE_ID}`, 0, 'not checked: larder.yaml:2: storeId: a does not exist here'],
  [`s3: { bucket: b }\nstoreId: ${STORE_ID}`, 0, 'not checked: larder.yaml:2: storeId: the check does not contact'],
  ['upstreams: { cliConfig: broken.tfrc }', 1, 'broken.tfrc:1: this is no valid CLI configuration'],
  ['upstreams: { cliConfig: good.tfrc }', 0, 'larder.yaml is valid.'],
  [`log: { audit: ${directory}/a/audit.log }`, 0, 'warning: larder.yaml:1: log.audit: a does not exist here'],
  ['listen: { host: 192.0.2.77 }', 0, 'warning: larder.yaml:1: listen.host: this machine does not have this address'],
] as const)('--check looks at what a start would meet: %#', async ([text, exitCode, message]) => {
  const result = await check(text);
  expect(result).toEqual({ exitCode, output: expect.stringContaining(message) });
  expect(result.output).not.toContain('hunter2');
});

test('mistakes are listed in the order of their lines', async () => {
  const { output } = await check('cooldown: 7\ncolour: true\nlisten:\n  port: many\n');
  expect(output.match(/(?<=larder\.yaml:)\d+: [\w.]+/g)).toEqual(['1: cooldown', '2: colour', '4: listen.port']);
});
