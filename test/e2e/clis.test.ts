import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject } from 'vitest';
import { LARDER_ADMIN_TOKEN, startLarder } from '../support/larder.ts';
import { startRegistry, status, wrongBit } from '../support/registry.ts';
import { temporaryDirectory, testWith } from '../support/resources.ts';

const test = testWith('gpg');

const trust = { ca: join(inject('identity'), 'ca.pem'), key: join(inject('identity'), 'key.asc') };
const config = { clis: { 'releases.hashicorp.com': trust, 'get.opentofu.org': trust } };
const registry = await startRegistry();
const files = new Map([
  ...(await registry.cli('terraform', ['1.9.0', '1.10.0-rc1', '1.10.0', '1.11.4'])),
  ...(await registry.cli('tofu', ['1.9.1', '1.12.6'])),
]);

const TERRAFORM = '/terraform/1.11.4/terraform_1.11.4_';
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
  'tenv for OpenTofu': [
    '/tofu/api.json',
    ...['linux_amd64.zip', 'SHA256SUMS', 'SHA256SUMS.sig', 'SHA256SUMS.pem', 'SHA256SUMS.gpgsig'].map(
      (end) => TOFU + end,
    ),
  ],
  tofudl: ['/tofu/api.json', '/tofu/v1.12.6/tofu_1.12.6_SHA256SUMS.gpgsig', `${TOFU}linux_amd64.tar.gz`],
};

test('version managers get what their publishers have, also when these are gone', async () => {
  const larder = await startLarder({ registry, config });
  const ask = async () => {
    for (const [program, paths] of Object.entries(REQUESTS)) {
      for (const path of paths) {
        const { status, body } = await larder.get(path);
        expect(status, `${program} ${path} ${body}`).toBe(200);
        const published = files.get(path.split('/').at(-1) ?? '');
        if (published) expect(body.equals(published), path).toBe(true);
      }
    }
  };
  await ask();
  await larder.stored(3);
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
  const larder = await startLarder({ registry, config });
  registry.on('terraform_1.11.4_linux_amd64.zip', wrongBit);
  await expect(larder.get(`${TERRAFORM}linux_amd64.zip`)).rejects.toThrow();
  registry.on('tofu_1.12.6_SHA256SUMS', wrongBit, 1);
  const { status, body } = await larder.get(`${TOFU}linux_amd64.zip`);
  expect([status, `${body}`]).toEqual([502, expect.stringContaining('INTEGRITY')]);
  await larder.stored(0);
});

test('the signed files of one version do not pass for another, from a publisher or in an import', async () => {
  const larder = await startLarder({ registry, config });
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
  const larder = await startLarder({ registry, config: { ...config, freshness: { packages: '0s' } } });
  const ask = async () => (await larder.get(`${TOFU}SHA256SUMS.pem`)).status;
  registry.on('.pem', status(code), 1);
  expect([await ask(), await ask()]).toEqual([code === 404 ? 404 : 502, 200]);
  registry.on('.pem', status(code), 1);
  expect(await ask()).toBe(200);
});

test('another mirror can stand for a publisher', async () => {
  const { url } = await startLarder({ registry, config });
  const clis = { 'get.opentofu.org': { ...trust, url, privateNetwork: true } };
  const larder = await startLarder({ registry, config: { clis }, env: { NO_PROXY: 'localhost' } });
  const { body } = await larder.get(`${TOFU}linux_amd64.zip`);
  expect(files.get('tofu_1.12.6_linux_amd64.zip')?.equals(body)).toBe(true);
});

test('looking for gaps asks no publisher', async () => {
  const larder = await startLarder({ registry, config: { ...config, freshness: { versions: '0s' } } });
  await larder.get(`${TOFU}linux_amd64.zip`);
  await larder.stored(1);
  const before = registry.count('api.json');
  await larder.admin('POST', '/gaps', { clis: ['tofu ~> 1.12'], platforms: ['linux_amd64'] });
  expect(registry.count('api.json')).toBe(before);
});

test('operators fetch, carry and remove a CLI like a provider', async () => {
  const closed = { ...config, access: { anonymous: 'none' } };
  const larder = await startLarder({ registry, config: closed });
  const clis = ['terraform 1.10.0-rc1', 'tofu ~> 1.12.0'];
  const findGaps = async () => (await larder.admin('POST', '/gaps', { clis, platforms: ['linux_arm64'] })).missing;
  const warm = ['warm', ...clis.flatMap((cli) => ['--cli', cli]), '--platform', 'linux_arm64'];
  expect(await findGaps()).toHaveLength(2);
  expect(await larder.command(warm)).toEqual({ exitCode: 0, output: expect.stringContaining('\n2 stored\n') });
  expect(await findGaps()).toEqual([]);
  const directory = temporaryDirectory();
  expect(await larder.command(['export', directory])).toEqual({ exitCode: 0, output: '2 stored\n' });
  const index = readFileSync(join(directory, 'releases.hashicorp.com/hashicorp/terraform/index.json'), 'utf8');
  expect(index).toBe('{"versions":{"1.10.0-rc1":{}}}');
  const purged = ['releases.hashicorp.com/hashicorp/terraform 1.10.0-rc1'];
  expect(await larder.admin('POST', '/purge', { patterns: purged })).toMatchObject({ purged });
  await larder.admin('PUT', '/seal', { sealed: true });
  expect(await findGaps()).toHaveLength(1);
  expect(await larder.command(['import', directory])).toMatchObject({ exitCode: 0 });

  const path = '/terraform/1.10.0-rc1/terraform_1.10.0-rc1_linux_arm64.zip';
  const authorization = `Basic ${Buffer.from(`me:${LARDER_ADMIN_TOKEN}`).toString('base64')}`;
  expect((await larder.get(path)).status).toBe(401);
  expect((await larder.get('/tofu/key.asc')).body).toEqual(readFileSync(trust.key));
  const { status, headers } = await larder.get(path, { headers: { authorization } });
  expect(status).toBe(200);
  expect(headers['cache-control']).not.toContain('public'); // or a proxy may give it to clients without a token
});
