import { expect } from 'vitest';
import { startLarder } from '../support/larder.ts';
import { startRegistry, tarball } from '../support/registry.ts';
import { testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';

const test = testWith('terraform');

const TOKEN = 'token-of-everybody';
const registry = await startRegistry();
const access = { anonymous: 'none', tokens: [{ name: 'ci', token: TOKEN, roles: ['read'] }] };
const larder = await startLarder({ registry, config: { access } });
const widget = registry.provider('acme/widget', { versions: ['1.0.0', '2.0.0'] });
registry.provider('hashicorp/null');
registry.module('acme/net/aws', {
  '1.0.0': registry.serve('https://files.example.test/net.tar.gz', tarball('main.tf', '')),
});

test.for(['host', 'mirror'] as const)('a closed mirror serves clients with its token (%s)', async (door) => {
  const needs = { door, larder, providers: [widget, 'hashicorp/null'], modules: ['acme/net/aws'] };
  const known = await init({ ...needs, token: TOKEN });
  expect(known.exitCode, known.output).toBe(0);
  const unknown = await init({ ...needs, modules: [] });
  expect(unknown.exitCode).toBe(1);
  expect(unknown.output).toMatch(/credentials|401 Unauthorized/);
  const { statusMessage } = (await larder.open(`/providers/${widget}/index.json`)).resume();
  expect(statusMessage).toMatch(/^this mirror needs a token; get one .* run setup\.sh with it$/);
});
