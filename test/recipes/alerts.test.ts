/** The real promtool evaluates the alerts in deploy/alerts.yaml. */
import { spawnSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { startInProcess } from '../support/in-process.ts';
import { startRegistry } from '../support/registry.ts';
import { temporaryDirectory, testWith } from '../support/resources.ts';

const test = testWith('promtool');
const ALERTS = join(import.meta.dirname, '../../deploy/alerts.yaml');
const RISING = '0+10x90';
const constant = (value) => `${value}+0x90`;

const larder = await startInProcess({ registry: await startRegistry() });

/** Returns the series of a real scrape, as if their values stayed the same for 90 minutes. */
async function scrape(): Promise<Record<string, string>> {
  const lines = `${(await larder.get('/metrics')).body}`.matchAll(/^(larder_.*) (\S+)$/gm);
  const series = Object.fromEntries(Array.from(lines, ([, name, value]) => [name, constant(value)]));
  // The machine's disk may be nearly full.
  return { ...series, larder_disk_free_bytes: constant(6e9) };
}

/** Expects that exactly these alerts fire after 90 minutes of these series. */
function expectFiring(series: Record<string, string>, alerts: string[]): void {
  const firing = {
    expr: 'count by (alertname) (ALERTS{alertstate="firing"})',
    eval_time: '90m',
    exp_samples: alerts.map((name) => ({ labels: `{alertname="${name}"}`, value: 1 })),
  };
  const input = Object.entries(series).map(([series, values]) => ({ series, values }));
  const tests = [{ interval: '1m', input_series: input, promql_expr_test: [firing] }];
  const file = join(temporaryDirectory(), 'test.yaml');
  writeFileSync(file, JSON.stringify({ rule_files: [ALERTS], tests }));
  const { status, stdout, stderr } = spawnSync('promtool', ['test', 'rules', file], { encoding: 'utf8' });
  expect(status, stdout + stderr).toBe(0);
}

test('each alert fires on its fault, and none on a healthy mirror', async () => {
  const faults = {
    LarderFails: ['larder_requests_total{door="mirror",outcome="error"}', RISING],
    LarderIsOverloaded: ['larder_overloaded', constant(1)],
    LarderRegistryInTrouble: ['larder_upstream_requests_total{registry="a",code="UPSTREAM_INVALID"}', RISING],
    LarderCannotStore: ['larder_downloads_total{code="STORAGE"}', RISING],
    LarderStoreIsNew: ['larder_store_new', '0+0x30 1+0x60'],
    LarderStoreIsDown: ['larder_store_up', constant(0)],
    LarderStateIsNotGood: ['larder_state_problems{condition="damaged"}', constant(1)],
    LarderBucketRefusesWrites: ['larder_bucket_requests_total{operation="write",outcome="error"}', RISING],
    LarderRedisIsDown: ['larder_metadata_store_up{kind="redis"}', constant(0)],
    LarderDiskIsFilling: ['larder_disk_free_bytes', constant(4e9)],
    LarderTokenExpires: ['larder_tokens_expiring', constant(1)],
    LarderScheduleFails: ['larder_schedules_failed', constant(1)],
    LarderReleaseChanged: ['larder_changed_releases_total', RISING],
  };
  const names = readFileSync(ALERTS, 'utf8').match(/(?<=- alert: )\w+/g);
  expect(names).toEqual(['LarderIsAway', ...Object.keys(faults)]);

  const healthy = await scrape();
  expectFiring(healthy, []);
  expectFiring({}, ['LarderIsAway']);
  expectFiring({ ...healthy, 'larder_store_new{instance="earlier-pod"}': '0+0x30' }, ['LarderStoreIsNew']);
  expectFiring({ ...healthy, 'larder_store_new{job="other-mirror"}': constant(0) }, []);
  for (const [alert, [series, values]] of Object.entries(faults))
    expectFiring({ ...healthy, [series]: values }, [alert]);
});

test('an alert fires two weeks before a token expires, until the token is revoked', async () => {
  await larder.admin('POST', '/tokens', { name: 'later', lifetime: '15d' });
  expectFiring(await scrape(), []);
  const { id } = await larder.admin('POST', '/tokens', { name: 'renovate', lifetime: '13d' });
  expectFiring(await scrape(), ['LarderTokenExpires']);
  await larder.command(['revoke-token', id]);
  expectFiring(await scrape(), []);
});
