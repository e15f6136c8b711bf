import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startInProcess, startReplica } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';
import { zip } from '../../support/zip.ts';

const DAY_MS = 86_400_000;
const SIZE = 100_000;
const registry = await startRegistry();
const options = { versions: ['1.0.0', '2.0.0', '3.0.0', '4.0.0-rc1'], platforms: ['linux_amd64'], size: SIZE };
const widget = registry.provider('acme/widget', options);
const ofOpenTofu = registry.provider('registry.opentofu.org/acme/widget', options);
const namesake = registry.provider('registry.example.test/acme/widget', options);

async function download(larder, provider, version, token?) {
  const headers = token && { authorization: `Bearer ${token}` };
  const { status } = await larder.get(`/providers/${provider}/${provider.archive(version).name}`, { headers });
  expect(status).toBe(200);
}

test('the overview adds up all replicas, and only administrators get it', async () => {
  const startedAt = Date.now();
  const first = await startReplica({ registry });
  const empty = await first.admin('GET', '/overview');
  expect(empty).toMatchObject({ savedBytes: 0, providers: [], modules: [], outdated: [] });
  expect(Date.parse(empty.since)).toBeGreaterThanOrEqual(startedAt);
  expect(empty.days.length).toBeLessThanOrEqual(2); // two if midnight has just passed

  const { token } = await first.admin('POST', '/tokens', { name: 'ci' });
  for (const version of options.versions) await download(first, widget, version);
  await download(first, ofOpenTofu, '1.0.0', token);
  await download(first, namesake, '1.0.0');
  const source = registry.serve('https://files.example.test/net.zip', zip({ 'main.tf': '' }));
  const module = registry.module('acme/net/aws', { '1.0.0': source });
  const located = await first.get(`/registry/${module.replace('/', '/v1/modules/')}/1.0.0/download`);
  await first.get(
    new URL(
      located.headers['x-terraform-get'],
      `${first.url}/registry/${module.replace('/', '/v1/modules/')}/1.0.0/download`,
    ).pathname,
  );
  await first.stored(7);
  await first.admin('PUT', '/blocks', { patterns: ['*/acme/widget 3.0.0'], reason: 'deletes volumes' });

  const second = await startInProcess({ registry, config: { data: first.data } });
  for (let count = 0; count < 3; count++) await download(second, widget, '2.0.0', token);
  await second.stop();

  const overview = await first.admin('GET', '/overview');
  expect(overview.savedBytes / SIZE).toBeCloseTo(3, 0);
  expect(overview.providers).toEqual([
    { kind: 'provider', address: `${widget}`, downloads: 8, clients: 2 },
    { kind: 'provider', address: `${namesake}`, downloads: 1, clients: 1 },
  ]);
  expect(overview.modules).toEqual([{ kind: 'module', address: module, downloads: 1, clients: 1 }]);
  // Neither the blocked 3.0.0 nor the release candidate makes 2.0.0 old, and the private namesake has only 1.0.0.
  expect(overview.outdated).toMatchObject([
    { address: `${widget}`, version: '3.0.0', blocked: 'deletes volumes', clients: ['anonymous'] },
    { version: '1.0.0', newest: '2.0.0', clients: ['ci', 'anonymous'], clientCount: 2 },
  ]);

  for (const path of ['/admin/overview', '/admin/held']) {
    expect((await first.get(path)).status).toBe(401);
    expect((await first.get(path, { headers: { authorization: `Bearer ${token}` } })).status).toBe(403);
  }
});

test('the overview leaves out what is older than 30 days, and clients that have upgraded', async () => {
  const larder = await startInProcess({ registry });
  await larder.admin('POST', '/warm', { providers: [`${widget} 2.0.0`], platforms: ['linux_amd64'] });
  await larder.stored(1);
  await larder.stop();
  const ago = (days) => Date.now() - days * DAY_MS;
  const dayOf = (days) => ago(days) - (ago(days) % DAY_MS);
  const write = (name, rows) => {
    mkdirSync(join(larder.data, 'state/counts-v1'), { recursive: true });
    writeFileSync(join(larder.data, `state/counts-v1/${name}.json`), JSON.stringify({ since: ago(400), rows }));
  };
  const used = (client, version, days) => [['provider', `${widget}`, version, client], 1_000, ago(days)];
  write('usage', [
    used('gone', '1.0.0', 40),
    used('upgraded', '1.0.0', 20),
    used('upgraded', '2.0.0', 10),
    used('stuck', '1.0.0', 20),
    used('uses both', '1.0.0', 2),
    used('uses both', '2.0.0', 1),
  ]);
  write('days', [
    [[dayOf(40), 'provider', `${widget}`], 900, ago(40)],
    [[dayOf(20), 'provider', `${widget}`], 5, ago(20)],
    [[dayOf(40), 'sent'], 9_000, ago(40)],
    [[dayOf(20), 'sent'], 500, ago(20)],
    [[dayOf(10), 'fetched'], 100, ago(10)],
  ]);
  await larder.start();

  const overview = await larder.admin('GET', '/overview');
  expect(overview.days).toHaveLength(30);
  expect(overview.since).toBe(overview.days[0].time);
  expect(overview.savedBytes).toBe(400);
  expect(overview.providers).toMatchObject([{ downloads: 5, clients: 3 }]);
  expect(overview.outdated).toMatchObject([{ version: '1.0.0', clients: ['uses both', 'stuck'] }]);
});
