import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject } from 'vitest';
import { ociMirror } from '../../../src/connect/snippets.ts';
import { startInProcess } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { startDeadEnd } from '../../support/proxy.ts';
import { type PublishedProvider, startRegistry } from '../../support/registry.ts';
import { start, temporaryDirectory, testWith } from '../../support/resources.ts';

const test = testWith('tofu');

const TOKEN = 'token-of-everybody';
const config = { access: { anonymous: 'none', tokens: [{ name: 'ci', token: TOKEN, roles: ['read'] }] } };
const deadEnd = await startDeadEnd();

/** Runs the real `tofu init` with the configuration that the page "Connect" shows. */
async function tofuInit(mirror: Larder, provider: PublishedProvider, token = TOKEN) {
  const cwd = temporaryDirectory();
  const snippet = ociMirror((await mirror.get('/connect.json')).json());
  writeFileSync(join(cwd, '.tofurc'), snippet.replaceAll('YOUR TOKEN', token));
  const main = { terraform: { required_providers: { a: { source: `${provider}` } } } };
  writeFileSync(join(cwd, 'main.tf.json'), JSON.stringify(main));
  const env = { HOME: cwd, SSL_CERT_FILE: join(inject('identity'), 'ca.pem'), HTTPS_PROXY: deadEnd };
  const { exited, output } = start('tofu', ['init', '-no-color'], { cwd, env: { ...env, PATH: process.env['PATH'] } });
  const exitCode = await exited;
  const lock = exitCode === 0 ? readFileSync(join(cwd, '.terraform.lock.hcl'), 'utf8') : '';
  return { exitCode, output: output().replace(/\s+/g, ' '), lock };
}

test('OpenTofu installs with a login: cold, and sealed without the registry', async () => {
  const registry = await startRegistry();
  const larder = await startInProcess({ registry, config });
  const provider = registry.provider('registry.opentofu.org/acme/real', { size: 1_000_000 });
  expect((await tofuInit(larder, provider, 'wrong')).output).toContain('this mirror needs a token');
  const cold = await tofuInit(larder, provider);
  expect(cold.exitCode, cold.output).toBe(0);
  expect(cold.lock).toContain('"zh:');

  await larder.stored(1);
  await larder.admin('PUT', '/seal', { sealed: true });
  await registry.stop();
  await larder.restart();
  expect(await tofuInit(larder, provider)).toEqual(cold);
});

test('OpenTofu logs in with a token that is forwarded to the registry', async () => {
  const registry = await startRegistry();
  const upstreams = { hosts: { 'registry.example.test': { credentials: { forward: true } } } };
  const larder = await startInProcess({ registry, config: { ...config, upstreams } });
  const provider = registry.provider('registry.example.test/acme/own');
  registry.on('registry.example.test/v1', (req, res, next) =>
    req.headers.authorization === 'Bearer personal' ? next() : res.writeHead(401).end(),
  );
  expect(await tofuInit(larder, provider, 'personal')).toMatchObject({ exitCode: 0 });
  expect((await tofuInit(larder, provider, 'wrong')).output).toContain('registry.example.test refuses');
  expect((await tofuInit(larder, registry.provider('acme/closed'), 'personal')).output).toContain(
    'does not know the token',
  );
});
