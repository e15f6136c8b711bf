/** What a cooldown does with an address that nobody has asked for before. */

import { readFileSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { dayPattern } from '../../support/dates.ts';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry, status } from '../../support/registry.ts';
import { installProvider } from '../../support/requests-of-init.ts';
import { zip } from '../../support/zip.ts';

const TERRAFORM = 'registry.terraform.io';
const OPENTOFU = 'registry.opentofu.org';
const PRIVATE = 'registry.example.test';
const DAY_MS = 86_400_000;
const daysAgo = (days) => new Date(Date.now() - days * DAY_MS);

const registry = await startRegistry();
const location = registry.serve('https://files.example.test/net.zip', zip({ 'main.tf': '' }));
const freshness = { versions: '0s' };
const hosts = { [OPENTOFU]: { credentials: { token: 'token-of-registry' } } };
const larder = await startInProcess({ registry, config: { cooldown: '7d', freshness, upstreams: { hosts } } });

/** Publishes a provider and a module of one name. */
function publish(name, versions, published) {
  registry.module(`${name}/aws`, Object.fromEntries(versions.map((version) => [version, location])), published);
  return registry.provider(name, { versions, published });
}

/** Returns the versions that are offered of the provider and of the module, if they agree, or else the statuses. */
async function offered(name, mirror = larder) {
  const [host, ...path] = name.split('/');
  const provider = await mirror.get(`/providers/${name}/index.json`);
  const module = await mirror.get(`/registry/${host}/v1/modules/${path.join('/')}/aws/versions`);
  if (provider.status !== 200) return { statuses: [provider.status, module.status], text: `${provider.body}` };
  const versions = Object.keys(provider.json().versions);
  expect(module.json().modules[0].versions.map(({ version }) => version)).toEqual(versions);
  return versions;
}

const datesOf = (name) => new RegExp(`(?:/v2|/docs)/\\w+/acme/${name}\\b`);

test.for([TERRAFORM, OPENTOFU])('at %s, the first list has its dates of publication', async (host) => {
  const name = `${host}/acme/first`;
  publish(name, ['1.0.0', '1.1.0', '1.2.0'], { '1.1.0': daysAgo(5), '1.2.0': new Date() });
  const before = registry.count(datesOf('first'));
  expect(await offered(name)).toEqual(['1.0.0']);
  expect(await installProvider(larder, name)).toBe('1.0.0');
  const { warnings } = (await larder.get(`/registry/${host}/v1/providers/acme/first/versions`)).json();
  expect(warnings).toEqual([
    expect.stringMatching(`1.1.0 .*${dayPattern(2)}`),
    expect.stringMatching(`1.2.0 .*${dayPattern(7)}`),
  ]);
  expect(registry.count(datesOf('first')) - before).toBe(2); // once for the provider, once for the module
  expect(registry.requests.filter(({ host, authorization }) => host === 'api.opentofu.org' && authorization)).toEqual(
    [],
  );
});

test("a later version counts from Terraform's date, but not from a tag's date at OpenTofu", async () => {
  for (const [host, expected] of [
    [TERRAFORM, ['1.0.0', '1.1.0']],
    [OPENTOFU, ['1.0.0']],
  ]) {
    const name = `${host}/acme/later`;
    await offered(`${publish(name, ['1.0.0'])}`);
    publish(name, ['1.0.0', '1.1.0', '1.2.0'], { '1.1.0': daysAgo(30) });
    expect(await offered(name), host).toEqual(expected);
  }
});

test('a version without a usable date is held back, and is offered once its date is there', async () => {
  const name = `${OPENTOFU}/acme/odd`;
  const versions = ['1.0.0', '1.1.0', '1.2.0', '1.3.0', '1.4.0'];
  publish(name, versions);
  const dates = ['2020-01-02T03:04:05+01:00', '0001-01-01T00:00:00Z', '1', '2999-01-01T00:00:00Z'];
  const document = { versions: dates.map((published, index) => ({ id: `v1.${index}.0`, published })) };
  for (const path of ['providers/acme/odd', 'modules/acme/odd/aws'])
    registry.serve(`https://api.opentofu.org/registry/docs/${path}/index.json`, document);
  expect(await offered(name)).toEqual(['1.0.0']);
  const { warnings } = (await larder.get(`/registry/${OPENTOFU}/v1/providers/acme/odd/versions`)).json();
  expect(warnings).toEqual([
    expect.stringMatching(`1.1.0, 1.2.0, 1.4.0 \\(held back until ${dayPattern(7)}, because no date`),
    expect.stringMatching(`1.3.0 \\(new and held back until ${dayPattern(7)}`),
  ]);
  publish(name, versions);
  await expect.poll(() => offered(name)).toEqual(versions);
});

test('a provider that the API for dates does not know is held back, but not called new', async () => {
  registry.on(datesOf('typo'), status(404));
  expect(await offered(`${publish(`${OPENTOFU}/acme/typo`, ['1.0.0'])}`)).toEqual([]);
  const reason = `held back until ${dayPattern(7)}, because no date of publication could be read`;
  const { warnings } = (await larder.get(`/registry/${OPENTOFU}/v1/providers/acme/typo/versions`)).json();
  expect(warnings).toEqual([expect.stringMatching(`^This mirror does not offer 1.0.0 \\(${reason}\\)\\.$`)]);
  const location = await larder.get(`/registry/${OPENTOFU}/v1/modules/acme/typo/aws/1.0.0/download`);
  expect(`${location.body}`).toMatch(new RegExp(`1.0.0 is ${reason}`));
});

test("allow takes a module's source with the hostname of the mirror", async () => {
  const name = `${OPENTOFU}/acme/hurried`;
  publish(name, ['1.0.0'], { '1.0.0': new Date() });
  const pattern = `${larder.host}/acme/hurried/aws 1.0.0`;
  const allowed = await larder.command(['allow', pattern]);
  expect(allowed).toEqual({ exitCode: 0, output: expect.stringMatching(`${name}/aws 1.0.0 +offered`) });
  expect((await larder.command(['allow', '--remove', pattern])).output).toMatch(/not offered .*is new and held back/);
});

test('a failed lookup is an error that names the host, and no yes', async () => {
  const provider = publish(`${OPENTOFU}/acme/blocked`, ['1.0.0']);
  const allow = registry.on(datesOf('blocked'), status(403));
  const text = expect.stringMatching(/api.opentofu.org answered 403.*dates: false/);
  expect(await offered(`${provider}`)).toEqual({ statuses: [502, 502], text });
  const archive = await larder.get(`/providers/${provider}/${provider.archive().name}`);
  expect(archive.status).toBe(404);
  expect(`${archive.body}`).toEqual(text);
  allow();
  expect(await offered(`${provider}`)).toEqual(['1.0.0']);
});

test('dates that are known need no host, and a missing one is looked up in the background', async () => {
  const name = `${OPENTOFU}/acme/known`;
  publish(name, ['1.0.0', '1.1.0'], { '1.1.0': new Date('0001-01-01T00:00:00Z') });
  await offered(name);
  const waiting = [];
  registry.on(datesOf('known'), (_req, _res, next) => waiting.push(next));
  expect(await offered(name)).toEqual(['1.0.0']);
  await expect.poll(() => waiting.length).toBe(2);
  expect((await larder.get(`/providers/${name}/index.json`)).headers.warning).toBeUndefined();
  for (const next of waiting) next();
});

test('a first list that 0.3 has noted long ago needs no dates', async () => {
  const name = `${OPENTOFU}/acme/upgraded`;
  registry.on(datesOf('upgraded'), status(403));
  await offered(`${publish(name, ['1.0.0'])}`);
  for (const directory of [`providers/${name}`, `modules/${name}/aws`]) {
    const record = join(larder.data, directory, 'first-seen.json');
    expect(JSON.parse(readFileSync(record, 'utf8'))['1.0.0']).toBe(0); // as 0.3 reads it
    writeFileSync(record, '{"1.0.0":0}');
    utimesSync(record, daysAgo(8), daysAgo(8));
  }
  await expect.poll(() => offered(name)).toEqual(['1.0.0']);
});

test('where there are no dates, cooldown.undated chooses, and doctor says so', async () => {
  const [undated, unasked] = [`${PRIVATE}/acme/own`, `${OPENTOFU}/acme/unasked`];
  for (const name of [undated, unasked]) publish(name, ['1.0.0']);
  const config = {
    cooldown: { default: '7d', undated: 'hold' },
    upstreams: { hosts: { [OPENTOFU]: { dates: false } } },
  };
  const strict = await startInProcess({ registry, config });
  expect(await offered(undated)).toEqual(['1.0.0']);
  expect(await offered(undated, strict)).toEqual([]);
  expect(await offered(unasked, strict)).toEqual([]);
  expect(registry.count(datesOf('unasked'))).toBe(0);

  for (const host of [TERRAFORM, OPENTOFU]) registry.provider(`${host}/hashicorp/random`);
  const diagnose = async (mirror) => {
    const { checks } = await mirror.admin('POST', '/doctor', {});
    const found = checks.filter(({ name }) => name === 'cooldown');
    return Object.fromEntries(found.map(({ subject, verdict, detail }) => [subject, `${verdict}: ${detail}`]));
  };
  registry.on('api.opentofu.org/', status(403));
  const [usual, held] = await Promise.all([diagnose(larder), diagnose(strict)]);
  expect(usual[TERRAFORM]).toMatch(/^ok: .*dates of publication/);
  expect(usual[OPENTOFU]).toMatch(/^failed: api.opentofu.org answered 403/);
  expect(usual[PRIVATE]).toMatch(/^warning: .*no dates.*offered at once.*cooldown.undated: hold/);
  expect(held[OPENTOFU]).toMatch(/^ok: .*no dates.*held back/);
});

test('an inner mirror gets the dates from the outer one, and a release that is known there is served in no protocol', async () => {
  const outer = await startInProcess({ registry });
  const chained = { url: outer.url, privateNetwork: true };
  const upstreams = { hosts: { [TERRAFORM]: chained, [OPENTOFU]: chained } };
  const inner = await startInProcess({ registry, config: { cooldown: '7d', upstreams } });
  for (const host of [TERRAFORM, OPENTOFU]) {
    publish(`${host}/acme/chained`, ['1.0.0', '2.0.0'], { '2.0.0': new Date() });
    expect(await offered(`${host}/acme/chained`, inner), host).toEqual(['1.0.0']);
  }

  // The outer mirror has no cooldown, so it records the release. Then its store gets one.
  const provider = `${TERRAFORM}/acme/chained`;
  const oci = `/v2/providers/${provider}`;
  const index = await outer.get(`${oci}/manifests/2.0.0`);
  const [{ digest }] = index.json().manifests;
  const [layer] = (await outer.get(`${oci}/manifests/${digest}`)).json().layers;
  const paths = [
    `${oci}/manifests/2.0.0`,
    `${oci}/manifests/${index.headers['docker-content-digest']}`,
    `${oci}/manifests/${digest}`,
    `/registry/${TERRAFORM}/v1/providers/acme/chained/2.0.0/download/linux/amd64`,
    `/registry/${TERRAFORM}/v1/providers/acme/chained/2.0.0/SHA256SUMS`,
    `/registry/${TERRAFORM}/v1/modules/acme/chained/aws/2.0.0/download`,
  ];
  for (const path of paths) expect((await outer.get(path)).status, path).toBeLessThan(300);
  await outer.stop();
  const later = await startInProcess({ registry, config: { cooldown: '7d', data: outer.data } });
  for (const path of [...paths, `${oci}/blobs/${layer.digest}`])
    expect.soft(`${(await later.get(path)).body}`, path).toContain('held back');
  expect((await later.get(`${oci}/blobs/${layer.digest}`, { method: 'HEAD' })).status).toBe(404);
  expect((await later.get(`/providers/${provider}/2.0.0.json`)).json()).toEqual({ archives: {} });
});
