import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, inject, test } from 'vitest';
import { startInProcess } from '../../support/in-process.ts';
import { LARDER_ADMIN_TOKEN } from '../../support/larder.ts';
import { sign, startRegistry, status, wrongBit } from '../../support/registry.ts';
import { temporaryDirectory } from '../../support/resources.ts';

const trust = { ca: join(inject('identity'), 'ca.pem'), key: join(inject('identity'), 'key.asc') };
// Windows PowerShell saves the output of `gpg --export --armor` as UTF-16.
const keyInUtf16 = join(temporaryDirectory(), 'key.asc');
writeFileSync(keyInUtf16, `\uFEFF${readFileSync(trust.key)}`, 'utf16le');
const hashicorp = { ...trust, key: keyInUtf16, products: ['packer', 'vault'] };
const config = { clis: { 'releases.hashicorp.com': hashicorp, 'get.opentofu.org': trust } };
const registry = await startRegistry();
const files = new Map([
  ...(await registry.cli('terraform', ['1.9.0', '1.10.0-rc1', '1.10.0', '1.11.4'])),
  ...(await registry.cli('tofu', ['1.9.1', '1.12.6'])),
  ...(await registry.cli('packer', ['1.11.0', '1.11.2'])),
  ...(await registry.cli('vault', ['1.15.0', '1.15.0+ent', '1.15.0+ent.hsm'])),
  ...(await registry.cli('nomad', ['1.9.0'])),
]);

const TERRAFORM = '/terraform/1.11.4/terraform_1.11.4_';
const PACKER = '/packer/1.11.2/packer_1.11.2_';
const TOFU = '/opentofu/opentofu/releases/download/v1.12.6/tofu_1.12.6_';

/** What each program asks for. */
const REQUESTS = {
  tfenv: ['/terraform/', ...['linux_amd64.zip', 'SHA256SUMS', 'SHA256SUMS.72D7468F.sig'].map((end) => TERRAFORM + end)],
  tenv: ['/terraform', '/terraform/1.11.4/index.json', '/terraform/key.asc'],
  'hc-install and Atlantis': [
    '/terraform/index.json',
    '/terraform/1.11.4/index.json',
    ...['SHA256SUMS.sig', 'SHA256SUMS', 'linux_amd64.zip'].map((end) => TERRAFORM + end),
  ],
  'hc-install for another product': [
    ...['index.json', '1.11.2/index.json', 'key.asc'].map((end) => `/packer/${end}`),
    ...['SHA256SUMS.72D7468F.sig', 'SHA256SUMS', 'linux_amd64.zip'].map((end) => PACKER + end),
  ],
  'curl for a paid edition': [
    '/vault/1.15.0+ent/vault_1.15.0+ent_linux_amd64.zip',
    '/vault/1.15.0%2Bent/vault_1.15.0%2Bent_SHA256SUMS',
  ],
  'tenv for OpenTofu': [
    '/tofu/api.json',
    ...['linux_amd64.zip', 'SHA256SUMS', 'SHA256SUMS.sig', 'SHA256SUMS.pem', 'SHA256SUMS.gpgsig'].map(
      (end) => TOFU + end,
    ),
  ],
  tofudl: ['/tofu/api.json', '/tofu/v1.12.6/tofu_1.12.6_SHA256SUMS.gpgsig', `${TOFU}linux_amd64.tar.gz`],
};

test('version managers get what their publishers have, also when these are gone', async () => {
  const larder = await startInProcess({ registry, config });
  const ask = async () => {
    for (const [program, paths] of Object.entries(REQUESTS)) {
      for (const path of paths) {
        const { status, body } = await larder.get(path);
        expect(status, `${program} ${path} ${body}`).toBe(200);
        const published = files.get(decodeURIComponent(path.split('/').at(-1) ?? ''));
        if (published) expect(body.equals(published), path).toBe(true);
      }
    }
  };
  await ask();
  await larder.stored(5);
  const list = `${(await larder.get('/terraform/')).body}`;
  expect(list.match(/\d+\.\d+\.\d+[^/]*(?=\/?")/g)).toEqual(['1.11.4', '1.10.0', '1.10.0-rc1', '1.9.0']); // as tfswitch reads it
  const { builds } = (await larder.get('/terraform/1.11.4/index.json')).json();
  expect(builds[0]).toEqual({
    name: 'terraform',
    version: '1.11.4',
    os: 'linux',
    arch: 'amd64',
    filename: 'terraform_1.11.4_linux_amd64.zip',
    url: `${larder.url}${TERRAFORM}linux_amd64.zip`,
  });

  await registry.stop();
  await larder.restart();
  await ask();
  await larder.admin('PUT', '/seal', { sealed: true });
  await ask();
  const listed = async () => `${(await larder.get('/tofu/')).body}`;
  await expect.poll(listed).toBe('<a href="1.12.6/">tofu_1.12.6</a><br>\n');
  expect((await larder.get('/terraform/1.9.0/terraform_1.9.0_linux_amd64.zip')).status).toBe(503);
  await registry.start();
});

test('a wrong bit is refused, in a binary and in SHA256SUMS', async () => {
  const larder = await startInProcess({ registry, config });
  registry.on('terraform_1.11.4_linux_amd64.zip', wrongBit);
  await expect(larder.get(`${TERRAFORM}linux_amd64.zip`)).rejects.toThrow();
  registry.on('tofu_1.12.6_SHA256SUMS', wrongBit, 1);
  const { status, body } = await larder.get(`${TOFU}linux_amd64.zip`);
  expect(status).toBe(502);
  expect(`${body}`).toContain('INTEGRITY');
  registry.on('packer_1.11.2_SHA256SUMS', wrongBit, 1);
  expect(`${(await larder.get(`${PACKER}linux_amd64.zip`)).body}`).toContain('INTEGRITY');
  await larder.stored(0);
});

test('a publisher that is also among upstreams.hosts is still verified with its key', async () => {
  const upstreams = { hosts: { 'releases.hashicorp.com': { ca: trust.ca } } };
  const larder = await startInProcess({ registry, config: { upstreams } }); // with HashiCorp's key, which has not signed these
  expect((await larder.get(`${TERRAFORM}SHA256SUMS`)).json()).toMatchObject({ code: 'INTEGRITY' });
});

test('the signed files of one version do not pass for another, from a publisher or in an import', async () => {
  const larder = await startInProcess({ registry, config });
  registry.on('/1.11.4/', (req, _res, next) => {
    req.url = req.url?.replaceAll('1.11.4', '1.9.0');
    next();
  });
  expect((await larder.get(`${TERRAFORM}linux_amd64.zip`)).status).toBe(502);
  const directory = '/files/providers/releases.hashicorp.com/hashicorp/terraform';
  const old = await larder.admin('GET', `${directory}/1.9.0.release.json`);
  await expect(larder.admin('PUT', `${directory}/1.11.4.release.json`, old)).rejects.toThrow('INTEGRITY');
});

test.for([403, 404])('a signature is not lost when its host answers %i once', async (code) => {
  const larder = await startInProcess({ registry, config: { ...config, freshness: { packages: '0s' } } });
  const ask = async () => (await larder.get(`${TOFU}SHA256SUMS.pem`)).status;
  registry.on('.pem', status(code), 1);
  expect(await ask()).toEqual(code === 404 ? 404 : 502);
  expect(await ask()).toBe(200);
  registry.on('.pem', status(code), 1);
  expect(await ask()).toBe(200);
});

test('another mirror can stand for a publisher', async () => {
  const { url } = await startInProcess({ registry, config });
  const outer = { url, privateNetwork: true };
  const clis = { 'get.opentofu.org': { ...trust, ...outer }, 'releases.hashicorp.com': { ...hashicorp, ...outer } };
  const larder = await startInProcess({ registry, config: { clis }, env: { NO_PROXY: 'localhost' } });
  const { body } = await larder.get(`${TOFU}linux_amd64.zip`);
  expect(files.get('tofu_1.12.6_linux_amd64.zip')?.equals(body)).toBe(true);
  const packer = await larder.get(`${PACKER}linux_amd64.zip`);
  expect(files.get('packer_1.11.2_linux_amd64.zip')?.equals(packer.body)).toBe(true);
});

test('looking for gaps asks no publisher', async () => {
  const larder = await startInProcess({ registry, config: { ...config, freshness: { versions: '0s' } } });
  await larder.get(`${TOFU}linux_amd64.zip`);
  await larder.stored(1);
  const before = registry.count('api.json');
  await larder.admin('POST', '/gaps', { clis: ['tofu ~> 1.12'], platforms: ['linux_amd64'] });
  expect(registry.count('api.json')).toBe(before);
});

describe('with a list of products', async () => {
  const clis = { ...config.clis, 'releases.hashicorp.com': { ...hashicorp, products: ['packer', 'vault', 'pakcer'] } };
  const larder = await startInProcess({ registry, config: { clis, access: { anonymous: 'none' } } });
  const headers = { authorization: `Basic ${Buffer.from(`me:${LARDER_ADMIN_TOKEN}`).toString('base64')}` };

  test('operators fetch a CLI ahead, and get a paid edition only by naming it', async () => {
    const clis = ['terraform 1.10.0-rc1', 'tofu ~> 1.12.0', 'packer 1.11', 'vault ~> 1.15', 'vault ~> 1.15.0+ent'];
    const findGaps = async () => (await larder.admin('POST', '/gaps', { clis, platforms: ['linux_arm64'] })).missing;
    const warm = ['warm', ...clis.flatMap((cli) => ['--cli', cli]), '--platform', 'linux_arm64'];
    expect(await findGaps()).toHaveLength(5);
    expect(await larder.command(warm)).toEqual({ exitCode: 0, output: expect.stringContaining('\n5 downloaded\n') });
    expect(await findGaps()).toEqual([]);
    const stored = await larder.admin('GET', '/inventory?pattern=releases.hashicorp.com');
    expect(stored.map(({ address, version }) => `${address.split('/')[2]} ${version}`).sort()).toEqual([
      'packer 1.11.0',
      'terraform 1.10.0-rc1',
      'vault 1.15.0',
      'vault 1.15.0+ent',
    ]);
  });

  test('a download needs a token, and the key does not', async () => {
    const path = `${PACKER}linux_amd64.zip`;
    expect((await larder.get(path)).status).toBe(401);
    expect((await larder.get('/packer/key.asc')).body).toEqual(readFileSync(trust.key));
    const answer = await larder.get(path, { headers });
    expect(answer.status).toBe(200);
    expect(answer.headers['cache-control']).not.toContain('public'); // or a proxy may give it to clients without a token
  });

  test('a product that is not listed is served in no protocol, and its publisher is not asked', async () => {
    const address = 'releases.hashicorp.com/hashicorp/nomad';
    for (const path of ['/nomad/index.json', '/nomad/key.asc', '/nomad/1.9.0/nomad_1.9.0_linux_amd64.zip'])
      expect((await larder.get(path, { headers })).status, path).toBe(404);
    for (const path of [
      `/providers/${address}/index.json`,
      `/providers/${address}/nomad_1.9.0_linux_amd64.zip`,
      '/registry/releases.hashicorp.com/v1/providers/HashiCorp/Nomad/versions',
      `/v2/providers/${address}/tags/list`,
      `/admin/files/providers/${address}/1.9.0.release.json`,
    ])
      expect(`${(await larder.get(path, { headers })).body}`, path).toContain('clis.releases.hashicorp.com.products');
    const tool = await larder.admin('POST', '/gaps', { clis: ['terragrunt 1.0.6'] });
    expect(tool.problems[0].message).toContain('name a tool with --tool');
    const { problems } = await larder.admin('POST', '/gaps', { clis: ['nomad 1.9.0'] });
    expect(problems[0].message).toContain('clis.releases.hashicorp.com.products');
    expect(registry.count('nomad')).toBe(0);
  });

  test('a product has a page, counts as a CLI in the metrics, and can be let in', async () => {
    const address = 'releases.hashicorp.com/hashicorp/packer';
    expect(await larder.admin('GET', `/release?address=${address}&version=1.11.2`)).toMatchObject({
      kind: 'provider',
      signer: { fingerprint: expect.any(String) },
    });
    const countRequests = async () =>
      Array.from(`${(await larder.get('/metrics')).body}`.matchAll(/^larder_requests_total\{.*door="clis".* (\d+)$/gm))
        .map(([, count]) => Number(count))
        .reduce((a, b) => a + b, 0);
    const before = await countRequests();
    await larder.get('/packer/', { headers });
    await expect.poll(countRequests).toBe(before + 1);
    const { output } = await larder.command(['allow', '*/hashicorp/packer 1.11.2']);
    expect(output).toContain(`${address} 1.11.2`);
  });

  test('doctor finds a misspelled product', async () => {
    const { output } = await larder.command(['doctor']);
    expect(output).toContain('2 of packer are listed');
    expect(output).toContain('check that pakcer in clis.releases.hashicorp.com.products is the name of a product');
  });

  test('a SHA256SUMS whose names begin with ./ is understood', async () => {
    const name = 'packer_1.11.0_SHA256SUMS';
    const sums = `${files.get(name)}`.replaceAll('  ', '  ./');
    const signature = await sign(sums);
    registry.on(name, (req, res) => res.end(req.url?.endsWith('.sig') ? signature : sums));
    await larder.admin('POST', '/purge', { patterns: ['releases.hashicorp.com/hashicorp/packer'] });
    const { body } = await larder.get('/packer/1.11.0/packer_1.11.0_linux_amd64.zip', { headers });
    expect(files.get('packer_1.11.0_linux_amd64.zip')?.equals(body)).toBe(true);
    expect(`${(await larder.get(`/packer/1.11.0/${name}`, { headers })).body}`).toBe(sums);
  });
});
