// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the settings have variables
/** Secrets, keys and certificates as people write them. What can never work stops the start. */
import { generateKeyPairSync } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { loadConfig } from '../../../src/cli/server/load-config.ts';
import { toPem } from '../../../src/settings/pem.ts';
import { runCommand, startInProcess } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';
import { temporaryDirectory } from '../../support/resources.ts';

const directory = temporaryDirectory();
const [ca, cert, key] = ['ca.pem', 'server.pem', 'server.key'].map((name) => join(inject('identity'), name));
const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 1024 });
const APP_KEY = `${privateKey.export({ type: 'pkcs1', format: 'pem' })}`;

function write(name: string, content: string | Buffer): string {
  writeFileSync(join(directory, name), content);
  return join(directory, name);
}

function load(text: string, env: NodeJS.ProcessEnv = {}) {
  const warnings: string[] = [];
  return { ...loadConfig(write('larder.yaml', text), env, (warning) => warnings.push(warning)), warnings };
}

test.for(['hunter2\n', 'hunter2\r\n', ' hunter2 '])('every secret can be %j', (S) => {
  const config = load(
    `publicUrl: https://a.example
access:
  tokens: [{ name: ci, token: "\${S}" }]
  login: { issuer: "https://a.example", clientId: a, clientSecret: "\${S}", rules: [{ claims: { sub: a } }] }
s3: { bucket: a, accessKeyId: "\${S}", secretAccessKey: "\${S}" }
github:
  token: |
    hunter2
git: { a.example: { token: "\${S}" } }`,
    { S, LARDER_ADMIN_TOKEN: S, TF_TOKEN_registry_opentofu_org: S.replace('2', '3') },
  );
  expect(config).toMatchObject({
    access: { tokens: [{ token: 'hunter2' }, { token: 'hunter2' }], login: { clientSecret: 'hunter2' } },
    s3: { accessKeyId: 'hunter2', secretAccessKey: 'hunter2' },
    github: { token: 'hunter2' },
    git: { 'a.example': { token: 'hunter2' } },
    upstreams: { hosts: { 'registry.opentofu.org': { credentials: { token: 'hunter3' } } } },
    warnings: [],
  });
});

test('other values lose their line end too, except those that say where the store is', () => {
  const text = `publicUrl: https://\${V}/larder
redis: { url: "rediss://\${V}", ca: "\${CA}", sentinel: { password: " \${V}" } }
s3: { bucket: "\${V}", prefix: "\${V}" }
github: { app: { id: "\${V}", keyFile: "\${KEY}" } }`;
  expect(load(text, { V: 'a.example\n', CA: `${ca}\n`, KEY: `${write('app.pem', APP_KEY)}\r\n` })).toMatchObject({
    publicUrl: 'https://a.example/larder',
    redis: { url: 'rediss://a.example', ca, sentinel: { password: ' a.example' } },
    s3: { bucket: 'a.example', prefix: 'a.example\n' },
    github: { app: { id: 'a.example' } },
  });
});

test('a token of this mirror is not sent to a registry because of a line end', () => {
  const { upstreams } = load('sealed: false', { LARDER_TOKEN: 'own\n', TF_TOKEN_registry_opentofu_org: 'own' });
  expect(upstreams.hosts['registry.opentofu.org'].credentials.token).toBeUndefined();
});

test.for([
  ['with \\n', APP_KEY.replaceAll('\n', '\\n')],
  ['with \\r\\n, in quotes', `"${APP_KEY.replaceAll('\n', '\\r\\n')}"`],
  ['with spaces', APP_KEY.replaceAll('\n', ' ')],
  ['without line ends', APP_KEY.replaceAll('\n', '')],
  ['indented', APP_KEY.replace(/^/gm, '    ')],
  ['in base64', Buffer.from(APP_KEY).toString('base64')],
])("an App's key can be written %s", ([, KEY]) => {
  expect(load('github: { app: { id: 1, key: "${KEY}" } }', { KEY }).github.app?.key).toBe(APP_KEY);
  expect(load(`github: { app: { id: 1, keyFile: ${write('app.pem', KEY)} } }`).warnings).toEqual([]);
  expect(toPem(Buffer.from(`\uFEFF${KEY}`, 'utf16le'))).toBe(APP_KEY);
});

const HOST = (setting: string) => `upstreams: { hosts: { a.example: { ${setting} } } }`;
const [wrong, twoLines] = [write('wrong', 'hunter2'), write('two-lines', 'hunter2\nhunter2\n')];
const sshKey = '-----BEGIN OPENSSH PRIVATE KEY-----\nhunter2\n-----END OPENSSH PRIVATE KEY-----';
const issuer = `issuer: a, audience: a, rules: [{ claims: { sub: a } }], keysFile: ${wrong}`;

test.for([
  ['github: { token: "hunter2\\nhunter2" }', 'github.token: it has several lines'],
  [`github: { tokenFile: ${twoLines} }`, `github.tokenFile: ${twoLines} has several lines`],
  ['access: { tokens: [{ name: ci, token: " " }] }', 'access.tokens.0.token: is empty'],
  ['github: { app: { id: 1, key: hunter2 } }', 'github.app.key: it holds no private RSA key'],
  [`github: { app: { id: 1, keyFile: ${cert} } }`, `github.app.keyFile: ${cert} holds no private RSA key`],
  [HOST(`clientCertificate: { cert: ${wrong}, key: ${key} }`), 'holds no certificate'],
  [HOST(`clientCertificate: { cert: ${cert}, key: ${wrong} }`), 'holds no key'],
  [HOST(`clientCertificate: { cert: ${ca}, key: ${key} }`), 'it is not the key of the first certificate'],
  [`tls: { cert: ${ca}, key: ${key} }`, 'tls.key: it is not the key of the first certificate'],
  [`redis: { url: "rediss://a", ca: ${wrong} }`, 'holds no certificate'],
  [`clis: { get.opentofu.org: { key: ${wrong} } }`, 'holds no OpenPGP key'],
  [`tools: { releases: [{ repository: a/b, key: ${wrong} }] }`, 'holds no OpenPGP key'],
  [`access: { issuers: [{ ${issuer} }] }`, 'holds no JSON Web Key Set'],
  [`git: { a.example: { sshKey: ${write('unfinished', sshKey)} } }`, 'cannot be read by ssh'],
  [
    `git: { a.example: { sshKey: ${write('windows', `${sshKey}\n`.replaceAll('\n', '\r\n'))} } }`,
    'cannot be read by ssh',
  ],
])(
  'the start and --check refuse what can never work, with its line and without the secret: %#',
  async ([text, problem]) => {
    expect(() => load(`sealed: false\n${text}`)).toThrow(problem);
    const { exitCode, output } = await runCommand(['serve', '--check', '--config', join(directory, 'larder.yaml')]);
    expect(exitCode).toBe(1);
    expect(output.split('\n').find((line) => line.includes(problem))).toContain('larder.yaml:2: ');
    expect(output).not.toContain('hunter2');
  },
);

test.for(['one\ntwo', '\n'])('LARDER_ADMIN_TOKEN=%j stops the start', (LARDER_ADMIN_TOKEN) => {
  expect(() => load('sealed: false', { LARDER_ADMIN_TOKEN })).toThrow('LARDER_ADMIN_TOKEN: it ');
});

test.for([
  [`github: { tokenFile: ${write('empty', '')} }`, 'is empty'],
  [HOST(`ca: ${wrong}`), 'holds no certificate'],
  [`access: { tokens: [{ name: ci, token: '"hunter2"' }] }`, 'has quotes'],
])('what may work, or may work later, gets only a warning: %#', ([text, warning]) => {
  expect(load(text).warnings).toEqual([expect.stringContaining(warning)]);
});

test.for([
  `access: { issuers: [{ ${issuer.replace(wrong, write('no-keys-yet', '{ "keys": [] }'))} }] }`,
  's3: { bucket: a, accessKeyId: a, secretAccessKey: "two wörds" }',
  `clis: { get.opentofu.org: { clientCertificate: { cert: ${cert}, key: ${key} } } }`,
])('what has worked before still starts without a warning: %#', (text) => {
  expect(load(`publicUrl: https://a.example\n${text}`).warnings).toEqual([]);
});

test('a mirror and its commands work with such tokens and certificates', async () => {
  const registry = await startRegistry();
  const flatten = (file: string) => write(`flat${file.slice(-4)}`, `${readFileSync(file)}`.replaceAll('\n', '\\n'));
  const larder = await startInProcess({
    registry,
    env: { LARDER_ADMIN_TOKEN: 'two words\n' },
    config: {
      tls: { cert: flatten(cert), key: flatten(key) },
      upstreams: { hosts: { 'registry.example.test': { ca: write('ca.txt', readFileSync(ca, 'base64')) } } },
    },
  });
  registry.provider('registry.example.test/acme/widget');
  expect((await larder.get('/providers/registry.example.test/acme/widget/index.json')).status).toBe(200);
  const run = (LARDER_TOKEN: string) => larder.command(['ls'], larder.url, { LARDER_TOKEN });
  expect(await run('two words\r\n')).toMatchObject({ exitCode: 0 });
  expect((await run('two\nwords')).output).toContain('LARDER_TOKEN has several lines');
});
