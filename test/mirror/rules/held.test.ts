import { beforeEach, expect, test } from 'vitest';
import { GitHub, toolSettings } from '../../support/github.ts';
import { startInProcess } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { startRegistry, status } from '../../support/registry.ts';

const DAY_MS = 86_400_000;
const yesterday = new Date(Math.floor((Date.now() - DAY_MS) / 1_000) * 1_000);
const afterDays = (days) => new Date(yesterday.getTime() + days * DAY_MS).toISOString();
const published = { '2.0.0': yesterday, '3.0.0': yesterday };

const registry = await startRegistry();
const github = new GitHub(registry);
const provider = registry.provider('acme/widget', { versions: ['1.0.0', '2.0.0', '3.0.0'], published });
const source = 'https://files.example.test/net.zip';
const module = registry.module('Acme/net/aws', { '1.0.0': source, '2.0.0': source }, published);
await github.tool('tflint', '2.0.0', { published: yesterday });
const tool = 'github.com/terraform-linters/tflint';

let larder: Larder;
beforeEach(async () => {
  larder = await startInProcess({
    registry,
    config: {
      cooldown: { default: '7d', patterns: [{ address: tool, age: '3d' }] },
      tools: toolSettings(['tflint']),
      freshness: { versions: '0s' },
      upstreams: { hosts: { 'registry.example.test': { credentials: { forward: true } } } },
    },
  });
});
const readHeld = () => larder.admin('GET', '/held');

/** Requests the list of each kind, and blocks one of the new versions. */
async function listAndBlock(): Promise<void> {
  await larder.get(`/providers/${provider}/index.json`);
  await larder.get(`/registry/${module.replace('/', '/v1/modules/')}/versions`);
  await larder.admin('GET', `/versions?address=${tool}`); // no client has requested this list
  await larder.admin('PUT', '/blocks', { patterns: [`${provider} 3.0.0`], reason: 'it stays refused afterwards' });
}

test('lists what is held back of every kind, and until when, also after a restart', async () => {
  expect(await readHeld()).toMatchObject({ held: [], unchecked: [] });
  await listAndBlock();
  await larder.restart();
  expect(await readHeld()).toEqual({
    rules: [
      { pattern: tool, ageMs: 3 * DAY_MS },
      { pattern: '*', ageMs: 7 * DAY_MS },
    ],
    held: [
      { kind: 'tool', address: tool, version: '2.0.0', until: afterDays(3) },
      { kind: 'module', address: module, version: '2.0.0', until: afterDays(7) },
      { kind: 'provider', address: `${provider}`, version: '2.0.0', until: afterDays(7) },
    ],
    unchecked: [],
  });
});

test('leaves out a version that was let in, and names an address whose registry fails', async () => {
  await listAndBlock();
  await larder.admin('PUT', '/allowed', { patterns: [`${tool} 2.0.0`] });
  registry.on('/acme/widget/versions', status(500));
  const { held, unchecked } = await readHeld();
  expect(held.map(({ address }) => address)).toEqual([module, `${provider}`]);
  expect(unchecked).toContain(`${provider}`);
});

test("names an address that its registry shows only with a client's token", async () => {
  const hidden = registry.provider('registry.example.test/acme/hidden', { versions: ['1.0.0', '2.0.0'], published });
  const headers = { authorization: 'Bearer token-of-client' };
  expect((await larder.get(`/providers/${hidden}/index.json`, { headers })).status).toBe(200);
  registry.on('/acme/hidden/versions', status(404));
  expect((await readHeld()).unchecked).toContain(`${hidden}`);
});

test('a sealed mirror says that it is sealed, and sends no request', async () => {
  await listAndBlock();
  await larder.admin('PUT', '/seal', { sealed: true });
  const requests = registry.count('/net/aws/versions');
  expect(await readHeld()).toMatchObject({ sealed: true, held: [] });
  expect(registry.count('/net/aws/versions')).toBe(requests);
});
