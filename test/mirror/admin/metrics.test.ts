import { readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startInProcess, startReplica } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { startRegistry, status } from '../../support/registry.ts';

const registry = await startRegistry();
const config = { cooldown: '1d', freshness: { versions: '1ms', packages: '1ms' } };
const larder = await startInProcess({ registry, config: { ...config, listen: { drainDelay: '1s' } } });

test('metrics and status tell what operators are woken by', async () => {
  const first = await startReplica({ registry, config });
  const provider = registry.provider('acme/counted', { size: 1_000_000 });
  const { name, bytes } = provider.archive();
  const [archive, size] = [`/providers/${provider}/${name}`, bytes.length];
  await first.get(archive);
  await first.stored(1);
  await first.get(archive);
  await first.get(archive, { method: 'HEAD' });
  registry.provider('acme/counted', { size: 1_000_000, content: 'other' });
  await first.get(`/registry/registry.terraform.io/v1/providers/acme/counted/1.0.0/download/linux/amd64`);
  registry.on('registry.terraform.io/', status(503));
  await first.get(`/providers/${provider}/index.json`);
  await first.get('/v1/modules/acme/net/aws/versions', { headers: { host: 'registry.terraform.io' } });
  await first.admin('PUT', '/seal', { sealed: true });

  const metrics = await read(first);
  expect(metrics).toMatchObject({
    'larder_requests_total{door="mirror",outcome="miss"}': 1,
    'larder_requests_total{door="mirror",outcome="hit"}': 1,
    'larder_requests_total{door="mirror",outcome="ok"}': 1,
    'larder_requests_total{door="mirror",outcome="stale"}': 1,
    'larder_requests_total{door="registry",outcome="ok"}': 1,
    'larder_requests_total{door="modules",outcome="error"}': 1,
    'larder_upstream_requests_total{registry="registry.terraform.io",code="UPSTREAM_UNREACHABLE"}': expect.any(Number),
    'larder_downloads_total{code="OK"}': 1,
    larder_downloads_running: 0,
    larder_fetched_bytes_total: size,
    larder_changed_releases_total: 1,
    larder_sealed: 1,
  });

  const second = await startInProcess({ registry, config: { data: first.data } });
  await second.get(archive);
  const { length } = (await first.admin('GET', '/status')).traffic;
  const traffic: Record<string, number>[] = (await second.admin('GET', '/status')).traffic;
  const sum = (name: string) => traffic.reduce((total, minute) => total + (minute[name] ?? 0), 0);
  expect(length).toBe(60);
  expect({ hits: sum('hits'), misses: sum('misses'), failures: sum('failures') }).toEqual({
    hits: 2,
    misses: 1,
    failures: 1,
  });
  expect(sum('fetchedBytes')).toEqual(size);
  expect(sum('servedBytes')).toBeGreaterThan(3 * size);
});

test('alerts and dashboard use metrics that exist', async () => {
  // A counter with labels appears with its first event.
  await larder.get(`/providers/${registry.provider('acme/asked')}/index.json`);
  const known = Object.keys(await read(larder)).map((name) => name.replace(/\{.*/, ''));
  const files = ['alerts.yaml', 'grafana.json'].map((name) => join(import.meta.dirname, '../../../deploy', name));
  const used = files.flatMap((file) => readFileSync(file, 'utf8').match(/\blarder_\w+/g) ?? []);
  expect(known).toEqual(expect.arrayContaining(used));
});

test('load balancers leave a mirror that cannot read its store or is shutting down', async () => {
  const ready = await larder.get('/readyz');
  expect(ready.status).toBe(200);
  expect(ready.json()).toEqual({ status: 'ready' });
  void larder.stop();
  const reasons = async (mirror: Larder) => (await mirror.get('/readyz')).json().reasons;
  await expect.poll(() => reasons(larder)).toEqual(['the mirror is shutting down']);

  const broken = await startInProcess({ registry, config: { listen: { drainDelay: '0s' } } });
  const state = join(broken.data, 'state');
  rmSync(state, { recursive: true, force: true });
  symlinkSync(state, state);
  await expect.poll(() => reasons(broken)).toEqual(['storage failed: ELOOP']);
});

/** Returns each metric with its labels. */
async function read(mirror: Larder): Promise<Record<string, number>> {
  const lines = `${(await mirror.get('/metrics')).body}`.match(/^larder_.*$/gm) ?? [];
  return Object.fromEntries(lines.map((line) => [line.replace(/ \S+$/, ''), Number(line.split(' ').at(-1))]));
}
