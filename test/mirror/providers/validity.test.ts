import { existsSync, mkdirSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { startInProcess } from '../../support/in-process.ts';
import { type PublishedProvider, startRegistry, status } from '../../support/registry.ts';
import { installProvider } from '../../support/requests-of-init.ts';
import { atEnd } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

const PATIENT = { timeout: 15_000, interval: 100 };

const registry = await startRegistry();
const larder = await startInProcess({ registry, config: { freshness: { packages: '0s' } } });

function pathOf(provider: PublishedProvider, version?: string): string {
  return `/providers/${provider}/${provider.archive(version).name}`;
}

function write(path: string, content: string | Buffer): void {
  mkdirSync(dirname(join(larder.data, path)), { recursive: true });
  writeFileSync(join(larder.data, path), content);
}

async function store(path: string): Promise<void> {
  await larder.get(path);
  await expect.poll(() => existsSync(join(larder.data, `${path}.h1`)), PATIENT).toBe(true);
}

async function seal(): Promise<void> {
  await larder.admin('PUT', '/seal', { sealed: true });
  atEnd(() => larder.admin('PUT', '/seal', { sealed: false }));
}

test('an unsigned provider whose SHA256SUMS has vanished can still be installed', async () => {
  const provider = registry.provider('acme/unsigned', { platforms: ['linux_amd64'] });
  registry.on('acme/unsigned/1.0.0/download', (_req, _res, next) =>
    next((body) => [Buffer.from(`${body}`.replace('signing_keys', 'ignored_keys'))]),
  );
  await store(pathOf(provider));
  const readShasums = async (): Promise<string> =>
    `${(await larder.get('/registry/registry.terraform.io/v1/providers/acme/unsigned/1.0.0/SHA256SUMS')).body}`;
  registry.on('unsigned_1.0.0_SHA256SUMS', status(404));
  const before = registry.count('unsigned_1.0.0_SHA256SUMS');
  expect(await readShasums()).toContain(provider.archive().sha256);
  expect(registry.count('unsigned_1.0.0_SHA256SUMS')).toBeGreaterThan(before);
  await seal();
  expect(await readShasums()).toContain(provider.archive().sha256);
  expect(await installProvider(larder, provider, { door: 'mirror' })).toBe('1.0.0');
});

test.for([0, 100])('an archive that is cut to %i bytes is fetched again', async (length) => {
  const provider = registry.provider(`acme/cut${length}`);
  const { bytes } = provider.archive();
  await store(pathOf(provider));
  write(pathOf(provider), bytes.subarray(0, length));
  expect((await larder.get(pathOf(provider))).body).toEqual(bytes);
});

test('verify computes a damaged hash again, without the registry', async () => {
  const provider = registry.provider('acme/garbled');
  await store(pathOf(provider));
  write(`${pathOf(provider)}.h1`, 'h1:cut');
  await seal();
  const reported = await larder.command(['verify', '--no-heal']);
  expect(reported).toMatchObject({ exitCode: 1, output: expect.stringMatching(/garbled.* it is unverified/) });
  const { job } = await larder.admin('POST', '/verify');
  await expect.poll(() => larder.admin('GET', `/jobs/${job}`), PATIENT).toMatchObject({ state: 'done' });
  expect(`${(await larder.get(`/providers/${provider}/1.0.0.json`)).body}`).toMatch(/"h1:.{43}="/);
});

test('an emptied package is made again', async () => {
  const location = registry.serve('https://files.example.test/emptied.zip', zip({ 'main.tf': '' }));
  const file = `modules/${registry.module('acme/emptied/aws', { '1.0.0': location })}/1.0.0.tar.gz`;
  const path = '/registry/registry.terraform.io/v1/modules/acme/emptied/aws/1.0.0/package.tar.gz';
  const { body } = await larder.get(path);
  await expect.poll(() => existsSync(join(larder.data, `${file}.sha256`)), PATIENT).toBe(true);
  write(file, '');
  expect(await larder.get(path)).toMatchObject({ status: 200, body });
});

test('damage that changes neither size nor time ends one download, and is repaired by the next', async () => {
  const provider = registry.provider('acme/rotten', { size: 1_000_000 });
  const { bytes } = provider.archive();
  write(pathOf(provider), Buffer.alloc(bytes.length));
  utimesSync(join(larder.data, pathOf(provider)), 1, 1);
  write(`${pathOf(provider)}.h1`, 'h1:damaged'.padEnd(47, '!'));
  expect(`${(await larder.get(`/providers/${provider}/1.0.0.json`)).body}`).not.toContain('h1:');
  await expect(larder.get(pathOf(provider))).rejects.toThrow();
  expect((await larder.get(pathOf(provider))).body.equals(bytes)).toBe(true);
});

test('a sealed mirror lists only what it can serve', async () => {
  const [right, wrong, unknown, emptied] = ['1.0.0', '2.0.0', '3.0.0', '4.0.0'];
  const provider = registry.provider('acme/copied', { versions: [right, wrong, unknown, emptied] });
  for (const version of [right, unknown]) write(pathOf(provider, version), provider.archive(version).bytes);
  write(pathOf(provider, wrong), provider.archive(right).bytes);
  for (const suffix of ['', '.h1']) write(pathOf(provider, emptied) + suffix, '');
  for (const version of [right, wrong, emptied]) await larder.get(`/providers/${provider}/${version}.json`);
  await seal();

  expect((await larder.get(`/providers/${provider}/index.json`)).json()).toEqual({ versions: { [right]: {} } });
  expect((await larder.get(pathOf(provider, right))).body).toEqual(provider.archive(right).bytes);
  for (const version of [wrong, unknown, emptied]) {
    expect((await larder.get(pathOf(provider, version))).json().code).toBe('SEALED');
    const request = { providers: [`${provider} ${version}`], platforms: ['linux_amd64'] };
    expect((await larder.admin('POST', '/gaps', request)).missing).toHaveLength(1);
  }
});
