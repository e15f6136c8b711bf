// biome-ignore-all lint/suspicious/noTemplateCurlyInString: the settings have variables
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { loadConfig } from '../../src/cli/server/load-config.ts';
import { temporaryDirectory } from '../support/resources.ts';

function load(text: string, env = {}) {
  const file = join(temporaryDirectory(), 'larder.yaml');
  writeFileSync(file, text);
  return loadConfig(file, { SECRET: 'from-the-environment', ...env });
}

const withToken = (token: string) => `access: { tokens: [{ name: ops, token: "${token}", roles: [admin] }] }`;

test.for([
  ['access.tokens.0.token', withToken('$SECRET')],
  ['access.login.clientSecret', 'access: { login: { clientSecret: $SECRET } }'],
  ['credentials.token', 'upstreams: { hosts: { registry.example.test: { credentials: { token: $SECRET } } } }'],
  ['archiveHosts.0.token', 'upstreams: { hosts: { a.test: { credentials: { archiveHosts: [{ token: $SECRET }] } } } }'],
  ['get.opentofu.org.credentials.token', 'clis: { get.opentofu.org: { credentials: { token: $SECRET } } }'],
  ['git.example.test.token', 'git: { git.example.test: { token: $SECRET } }'],
  ['git.example.test.token', 'modules: { git: { git.example.test: { token: $SECRET } } }'],
  ['tools.github.token', 'tools: { github: { token: $SECRET } }'],
  ['github.token', 'github: { token: $SECRET }'],
  ['github.app.key', 'github: { app: { id: 1, key: $SECRET } }'],
  ['s3.accessKeyId', 's3: { accessKeyId: $SECRET }'],
  ['s3.secretAccessKey', 's3: { secretAccessKey: $SECRET }'],
  ['redis.sentinel.password', 'redis: { sentinel: { password: $SECRET } }'],
  ['redis.url', 'redis: { url: "redis://larder:$SECRET@redis.example.test" }'],
])('%s without braces stops the start, and the message has the right spelling', ([setting, text]) => {
  expect(() => load(text)).toThrow(`${setting}: this text itself would be the secret; write \${SECRET}`);
});

test.for(['$(SECRET)', '${SECRET:-none}', '${ SECRET }', '${env:SECRET}', '$SECRET '])('so does %j', (token) => {
  expect(() => load(withToken(token))).toThrow('write ${SECRET}');
});

test.for([
  ['${SECRET}', 'from-the-environment'],
  ['pa$SECRET', 'pa$SECRET'],
  ['$2b$10$salt', '$2b$10$salt'],
  ['${DOLLAR}', '$really'],
])('the secret %j is %j', ([written, token]) => {
  expect(load(withToken(written), { DOLLAR: '$really' }).access.tokens[0].token).toBe(token);
});

test.for(['$ADMIN_TOKEN', '${ADMIN_TOKEN}', '$(ADMIN_TOKEN)'])('LARDER_ADMIN_TOKEN=%s stops the start', (token) => {
  expect(() => load('sealed: false', { LARDER_ADMIN_TOKEN: token })).toThrow('LARDER_ADMIN_TOKEN: it holds a variable');
});
