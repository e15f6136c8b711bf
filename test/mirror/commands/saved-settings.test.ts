import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import selfsigned from 'selfsigned';
import { expect, inject, test } from 'vitest';
import { loadConfig } from '../../../src/cli/server/load-config.ts';
import { readCertificate } from '../../../src/http/certificates.ts';
import { readToken } from '../../../src/settings/schema.ts';
import { runCommand } from '../../support/in-process.ts';
import { temporaryDirectory } from '../../support/resources.ts';

const directory = temporaryDirectory();
const utf16 = (text: string): Buffer => Buffer.from(`\uFEFF${text}`, 'utf16le');

function save(name: string, content: string | Buffer): string {
  writeFileSync(join(directory, name), content);
  return join(directory, name);
}

function load(content: string | Buffer, env: NodeJS.ProcessEnv = {}) {
  const warnings: string[] = [];
  return { ...loadConfig(save('larder.yaml', content), env, (message) => warnings.push(message)), warnings };
}

save('empty.pem', '');
save('utf16.txt', utf16('example-token\r\n'));

test.for([
  [
    'an empty certificate',
    'tls: { mode: files, cert: empty.pem, key: empty.pem }',
    /larder: .*empty.pem holds no cert/,
  ],
  [
    'a file that is not PEM',
    'tls: { mode: files, cert: utf16.txt, key: utf16.txt }',
    /serve.yaml:1: tls.cert: .*utf16.txt holds no cert/,
  ],
  ['an unquoted star', 'upstreams:\n  hosts:\n    origin.test:\n      include: [*/aws]', /yaml:4: .*put it in quotes/],
] as const)('the start stops for %s', async ([, text, message]) => {
  const env = { LARDER_DATA: temporaryDirectory(), PORT: '0' };
  const { exitCode, output } = await runCommand(['serve', '--config', save('serve.yaml', text)], env);
  expect(exitCode).toBe(2);
  expect(output).toMatch(message);
  expect(output).not.toContain('is ready');
});

test('a certificate needs its own key and must not have expired', async () => {
  const cert = join(inject('identity'), 'server.pem');
  const dates = { notBeforeDate: new Date('2020-01-01'), notAfterDate: new Date('2021-01-01') };
  const old = await selfsigned.generate([{ name: 'commonName', value: 'old' }], { keyType: 'ec', ...dates });
  const key = save('old.key', old.private);
  await expect(readCertificate({ cert, key })).rejects.toThrow('old.key is not the key');
  await expect(readCertificate({ cert: save('old.pem', old.cert), key })).rejects.toThrow('old.pem expired');
  const pem = readFileSync(cert, 'utf8');
  const saved = { cert: save('utf16.pem', utf16(pem)), key: join(cert, '../server.key') };
  expect((await readCertificate(saved)).cert.trim()).toBe(pem.replaceAll('\r', '').trim());
});

test.for([
  ['UTF-16', utf16('cooldown: 7d\n')],
  ['big-endian UTF-16', utf16('cooldown: 7d\n').swap16()],
  ['a byte order mark', '\uFEFFcooldown: 7d\r\n'],
  ['bare CR', '# The mirror\rcooldown:\r  default: 7d\r'],
] as const)('a file with %s is read', ([, content]) => {
  expect(load(content).cooldown.default).toBe(7 * 86_400_000);
});

test('a token file in UTF-16 is read, and one without a usable token is named', async () => {
  const withFile = (name: string) => load(`access:\n  tokens:\n    - { name: ops, tokenFile: ${name} }`);
  const { access, warnings } = withFile('utf16.txt');
  expect(await readToken(access.tokens[0] ?? {}, 'ops')).toBe('example-token');
  expect(warnings).toEqual([]);
  expect(() => withFile(save('token.txt', '# for ops\nsecret\n'))).toThrow('token.txt has several lines');
  for (const content of ['', '"secret"']) {
    const file = save('token.txt', content);
    expect(withFile(file).warnings).toEqual([expect.stringContaining(file)]);
    expect(withFile(file).warnings[0]).not.toContain('secret');
  }
});

test.for([
  'upstreams:\n  hosts:\n    registry.terraform.io:\n      # include: ["hashicorp/*"]',
  'limits:\n  # disk: 5GB',
  'access:\n  tokens:',
  'redis: null',
  'cooldown:',
])('a key without a value changes nothing: %j', (text) => {
  expect(load(text)).toEqual(load('{}'));
});

test('a restriction without a value opens nothing', () => {
  expect(() => load('access:\n  anonymous:')).toThrow('larder.yaml:2: access.anonymous');
  expect(load('access: { tokens: [{ name: ci, token: t, addresses: }] }').access.tokens[0]?.addresses).toEqual([]);
});

test('a variable has the type of its setting', () => {
  const text = `listen:\n  port: \${P}\nsealed: \${S}\naccess:\n  tokens:\n    - name: ci\n      token: \${P}`;
  expect(load(text, { P: '7443', S: 'true' })).toMatchObject({
    listen: { port: 7443 },
    sealed: true,
    access: { tokens: [{ token: '7443' }] },
  });
  expect(() => load('', { PORT: 'http' })).toThrow('PORT: listen.port: must be a number');
});

test.for([
  ['sealed: true\n---\nsealed: false', /yaml:2: a second document/],
  ['sealed: true\nsealed: false', /yaml:2: this key occurs twice/],
  ['data: !vault path', /yaml:1: .*put it in quotes/],
  ['listen:\n  port:\u00A07443', /yaml:2: .*no-break space/],
  ['sealed=true', /yaml: it holds no settings/],
] as const)('nothing is dropped silently: %j', ([text, message]) => {
  expect(() => load(text)).toThrow(message);
});

test('a host in two spellings gets a warning', () => {
  const { warnings } = load('upstreams:\n  hosts:\n    a.example: {}\n    A.example:443: {}');
  expect(warnings).toEqual([expect.stringMatching(/yaml:4: .*two spellings/)]);
});

test('an empty file gets a warning', () => {
  expect(load('').warnings).toEqual([expect.stringContaining('larder.yaml: it is empty')]);
});
