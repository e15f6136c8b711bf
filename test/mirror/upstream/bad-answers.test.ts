/** A bad answer of an upstream is not kept for long, and where an operator must decide, Larder names the command. */
import { hash } from 'node:crypto';
import { expect, test } from 'vitest';
import { GitHub, toolSettings } from '../../support/github.ts';
import { startInProcess } from '../../support/in-process.ts';
import { sign, startRegistry, wrongBit } from '../../support/registry.ts';

const registry = await startRegistry();
const github = new GitHub(registry);
const config = { tools: toolSettings(['acme/*']) };
const larder = await startInProcess({ registry, config, timing: { incompleteMs: 100 } });
const platforms = ['linux_amd64'];
const textOf = async (path: string) => {
  const { status, body } = await larder.get(path);
  return `${status} ${body}`;
};
const listWarnings = async () => (await larder.admin('GET', '/status')).warnings.join('\n');

test('a discovery document that lacked a service for a moment is asked for again', async () => {
  const index = `/providers/${registry.provider('registry.example.test/acme/back', { platforms })}/index.json`;
  const document = 'https://registry.example.test/.well-known/terraform.json';
  registry.serve(document, { 'modules.v1': '/v1/modules/' });
  expect(await textOf(index)).toMatch(/^404 .*does not provide providers.v1/);
  registry.serve(document, { 'modules.v1': '/v1/modules/', 'providers.v1': '/v1/providers/' });
  await expect.poll(() => textOf(index)).toBe('200 {"versions":{"1.0.0":{}}}');
});

test('a discovery document that named the wrong path is not followed after it is mended', async () => {
  const index = (name: string) => `/providers/registry.opentofu.org/acme/${name}/index.json`;
  registry.serve('https://registry.opentofu.org/.well-known/terraform.json', { 'providers.v1': '/wrong/' });
  expect(await textOf(index('first'))).toMatch(/^404 /);
  registry.provider('registry.opentofu.org/acme/second', { platforms });
  expect(await textOf(index('second'))).toBe('200 {"versions":{"1.0.0":{}}}');
});

test('a list that was empty for a moment is asked for again', async () => {
  const path = `/registry/registry.terraform.io/v1/modules/acme/empty/aws/versions`;
  registry.module('acme/empty/aws', {});
  expect(await textOf(path)).toBe('200 {"modules":[{"versions":[]}]}');
  registry.module('acme/empty/aws', { '1.0.0': './net.zip' });
  await expect.poll(() => textOf(path)).toContain('1.0.0');
});

test('a release with more than 100 platforms is refused before one of them is asked for', async () => {
  registry.provider('acme/wide', { platforms });
  const many = Array.from({ length: 101 }, (_, index) => ({ os: 'linux', arch: `a${index}` }));
  const versions = [{ version: '1.0.0', platforms: many }];
  registry.serve('https://registry.terraform.io/v1/providers/acme/wide/versions', { versions });
  expect(await textOf('/providers/registry.terraform.io/acme/wide/1.0.0.json')).toMatch(
    /^502 .*more than 100 platforms/,
  );
  expect(registry.count('acme/wide/1.0.0/download')).toBe(0);
});

/** Each publishes checksums that do not fit the file, and returns a function that corrects them. */
const WRONG_CHECKSUMS = {
  async provider() {
    const provider = registry.provider('acme/mended', { platforms });
    const mend = () => registry.provider('acme/mended', { platforms, content: 'built again' });
    const { name, bytes } = mend().archive();
    registry.provider('acme/mended', { platforms });
    registry.serve(`https://files.example.test/${provider}/1.0.0/${name}`, bytes);
    return { pattern: `${provider} 1.0.0`, path: `/providers/${provider}/${name}`, mend };
  },
  async tool() {
    const publish = (text: string) => {
      const files = { a: 'program', SHA256SUMS: `${hash('sha256', text)}  a\n` };
      return github.release('acme/mended', 'v1.0.0', files, { digests: false });
    };
    await publish('another program');
    const path = '/tools/github.com/acme/mended/releases/download/v1.0.0/a';
    return { pattern: 'github.com/acme/mended 1.0.0', path, mend: () => publish('program') };
  },
};

test.for(Object.entries(WRONG_CHECKSUMS))(
  'after the checksums of a %s are corrected, the error and status name the purge, which works',
  async ([, publish]) => {
    const { pattern, path, mend } = await publish();
    const command = `run larder purge '${pattern}'`;
    expect(await textOf(path)).toMatch(/^502 .*should have the SHA-256/);
    await mend();
    expect(await textOf(path)).toContain(command);
    expect(await listWarnings()).toContain(command);

    expect(await larder.command(['purge', pattern])).toMatchObject({ exitCode: 0 });
    expect(await listWarnings()).not.toContain(command);
    expect((await larder.get(path)).status).toBe(200);
  },
);

test('a download that was damaged on its way leaves status when the next one succeeds', async () => {
  const provider = registry.provider('acme/flipped', { platforms });
  const path = `/providers/${provider}/${provider.archive().name}`;
  registry.on('flipped_1.0.0_linux_amd64.zip', wrongBit, 1);
  expect((await larder.get(path)).status).toBe(502);
  expect(await listWarnings()).toContain('flipped_1.0.0_linux_amd64.zip should have the SHA-256');
  await expect.poll(async () => (await larder.get(path)).status).toBe(200);
  expect(await listWarnings()).not.toContain('flipped');
});

test('a checksum file past the limit makes a file "not verified", and the log names the limit', async () => {
  await github.release('acme/long', 'v1.0.0', { a: 'program', SHA256SUMS: ' '.repeat(300_000) }, { digests: false });
  const { headers } = await larder.get('/tools/github.com/acme/long/releases/download/v1.0.0/a');
  expect(headers['larder-verified-by']).toBe('none');
  expect(larder.output()).toContain('could not be verified, because SHA256SUMS was not read: the limit is 64');
});

test.for<[number, string]>([
  [9, 'its file has more than 8 signatures'],
  [5_000, 'it or its keys have more than 1 MiB'],
])('a signature that is repeated %i times is refused', async ([times, reason]) => {
  const provider = registry.provider(`acme/signed${times}`, { platforms });
  const signature = Buffer.concat(Array(times).fill(await sign('anything')));
  const name = `terraform-provider-signed${times}_1.0.0_SHA256SUMS.sig`;
  registry.serve(`https://files.example.test/${provider}/1.0.0/${name}`, signature);
  expect(await textOf(`/providers/${provider}/1.0.0.json`)).toMatch(new RegExp(`^502 .*${reason}`));
});
