import { hash } from 'node:crypto';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { GitHub, toolSettings } from '../../support/github.ts';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';
import { atEnd, temporaryDirectory } from '../../support/resources.ts';

const registry = await startRegistry();
const github = new GitHub(registry);
const config = { tools: toolSettings(['acme/*']), freshness: { packages: '0s' } };
const [larder, other] = await Promise.all(
  [0, 1].map(() => startInProcess({ registry, config, timing: { listingMs: 1 } })),
);

const KINDS = {
  provider: async (name: string, content: string) => {
    const provider = registry.provider(`acme/${name}`, { content, platforms: ['linux_amd64'] });
    const { name: archive, bytes } = provider.archive();
    const file = `providers/${provider}/${archive}`;
    const record = `providers/${provider}/1.0.0.release.json`;
    return { address: `${provider}`, url: `/${file}`, file, hashFile: `${file}.h1`, record, bytes };
  },
  tool: async (name: string, content: string, options = { checksums: 'SHA256SUMS' }) => {
    await github.release(`acme/${name}`, 'v1.0.0', { a: content }, options);
    const address = `github.com/acme/${name}`;
    const [url, file] = [`/tools/${address}/releases/download/v1.0.0/a`, `tools/${address}/1.0.0@a.asset`];
    const record = `tools/${address}/1.0.0@release.json`;
    return { address, url, file, hashFile: `${file}.sha256`, record, bytes: Buffer.from(content) };
  },
};

const read = (path: string) => readFileSync(join(larder.data, path));
const write = (path: string, text: string | Buffer) => writeFileSync(join(larder.data, path), text);
const cut = (path: string) => write(path, read(path).subarray(0, 20));

async function store({ url, bytes, hashFile, address }, mirror = larder) {
  expect(await mirror.get(url)).toMatchObject({ status: 200, body: bytes });
  await expect.poll(() => existsSync(join(mirror.data, hashFile)), { interval: 5 }).toBe(true);
  atEnd(() => mirror.admin('POST', '/purge', { patterns: [address] }));
}

/** Also without the copy of the record that the metadata cache has. */
async function restartWithoutCache() {
  await larder.stop();
  rmSync(join(larder.data, 'metadata'), { recursive: true, force: true });
  await larder.start();
}

async function verify() {
  const { job } = await larder.admin('POST', '/verify');
  await expect.poll(() => larder.admin('GET', `/jobs/${job}`), { interval: 10 }).toMatchObject({ state: 'done' });
  return (await larder.admin('GET', `/jobs/${job}`)).items;
}

async function exportFromOther(sample) {
  await store(sample, other);
  const directory = temporaryDirectory();
  expect(await other.command(['export', directory, sample.address])).toMatchObject({ exitCode: 0 });
  return directory;
}

async function seal() {
  await larder.admin('PUT', '/seal', { sealed: true });
  atEnd(() => larder.admin('PUT', '/seal', { sealed: false }));
}

/** Expects that a download and `verify` name these files and the purge, and leave the first bytes where they are. */
async function expectUndecided({ url, address, file, hashFile, bytes }, named: string[]) {
  const answer = await larder.get(url);
  expect(answer.status).toBe(502);
  expect(answer.json().code).toBe('INTEGRITY');
  const [{ state, reason }] = await verify();
  expect(state).toBe('failed');
  for (const text of [...named, `larder purge '${address} 1.0.0'`]) {
    expect(`${answer.body}`).toContain(text);
    expect(reason).toContain(text);
  }
  expect(read(file)).toEqual(bytes);
  expect(existsSync(join(larder.data, hashFile))).toBe(true);
}

describe.for(Object.entries(KINDS))('the record of a %s', ([, publish]) => {
  test('is restored from the cache when it is cut, and the replaced file stays out', async () => {
    const first = await publish('cached', 'first');
    await store(first);
    const record = JSON.parse(`${read(first.record)}`);
    cut(first.record);
    await publish('cached', 'later');
    expect(await larder.get(first.url)).toMatchObject({ status: 200, body: first.bytes });
    expect(JSON.parse(`${read(first.record)}`)).toEqual(record);
  });

  test('is fetched or imported again only when a stored file confirms the release', async () => {
    const [fetched, imported] = [await publish('fetched', 'first'), await publish('imported', 'first')];
    const evicted = await publish('evicted', 'first');
    for (const sample of [fetched, imported, evicted]) {
      await store(sample);
      cut(sample.record);
    }
    await larder.admin('POST', '/purge', { patterns: [evicted.address], unused: '0s' });
    await publish('evicted', 'later');
    await restartWithoutCache();
    expect(`${(await larder.get(evicted.url)).body}`).toMatch(/is damaged, and no stored file .*larder purge/);
    expect(await larder.get(fetched.url)).toMatchObject({ status: 200, body: fetched.bytes });

    const directory = await exportFromOther(imported);
    await seal();
    expect(`${(await larder.get(imported.url)).body}`).toContain(`${imported.record} is damaged`);
    expect(await larder.command(['import', directory])).toMatchObject({ exitCode: 0 });
    expect(await larder.get(imported.url)).toMatchObject({ status: 200, body: imported.bytes });
  });

  test('lets no download, verify or import accept a replaced file while it is cut or missing', async () => {
    const first = await publish('replaced', 'first');
    await store(first);
    cut(first.record);
    const later = await publish('replaced', 'later');
    await restartWithoutCache();
    await expectUndecided(first, [`${first.record} is damaged`, first.hashFile]);

    const directory = await exportFromOther(later);
    await seal();
    const imported = await larder.command(['import', directory]);
    expect(imported).toMatchObject({ exitCode: 1, output: expect.stringContaining(first.hashFile) });
    await larder.admin('PUT', '/seal', { sealed: false });

    rmSync(join(larder.data, first.record));
    await expectUndecided(first, [`${first.record} is missing`, first.hashFile]);
    await larder.admin('POST', '/purge', { patterns: [`${first.address} 1.0.0`] });
    expect(await larder.get(first.url)).toMatchObject({ status: 200, body: later.bytes });
    await expect.poll(() => existsSync(join(larder.data, later.hashFile))).toBe(true);
  });

  test.for(['replace', 'replaceAll'])('with a wrong digit (%s) does not cost the intact file', async (method) => {
    const first = await publish(method.toLowerCase(), 'first');
    await store(first);
    const sha256 = hash('sha256', first.bytes);
    const wrong = (sha256[0] === '0' ? '1' : '0') + sha256.slice(1);
    write(first.record, `${read(first.record)}`[method](sha256, wrong));
    await expectUndecided(first, [first.record, wrong, sha256]);

    rmSync(join(larder.data, first.record));
    expect(await larder.get(first.url)).toMatchObject({ status: 200, body: first.bytes });
  });
});

describe('a file of a tool without a checksum', () => {
  const bare = { digests: false };

  test('is not served when a checksum file that is added later contradicts it', async () => {
    const first = await KINDS.tool('contradicted', 'first', bare);
    await store(first);
    await github.release('acme/contradicted', 'v1.0.0', { a: 'later' }, { ...bare, checksums: 'SHA256SUMS' });
    expect((await larder.get(first.url.replace(/a$/, 'SHA256SUMS'))).status).toBe(200);
    await expectUndecided(first, ['1.0.0@a.first', 'SHA256SUMS of the release']);
  });

  test('has its first hash restored from its hash file', async () => {
    const first = await KINDS.tool('unlisted', 'first', bare);
    await store(first);
    const firstHash = first.file.replace('.asset', '.first');
    await KINDS.tool('unlisted', 'later', bare);
    for (const harm of [cut, (path) => rmSync(join(larder.data, path))]) {
      harm(firstHash);
      expect(await larder.get(first.url)).toMatchObject({ status: 200, body: first.bytes });
      expect(`${read(firstHash)}`).toBe(hash('sha256', 'first'));
    }
  });

  test('keeps its first bytes when it is evicted, and its record is fetched again with a checksum', async () => {
    const first = await KINDS.tool('forgotten', 'first', bare);
    await store(first);
    await larder.admin('POST', '/purge', { patterns: [first.address], unused: '0s' });
    rmSync(join(larder.data, first.record));
    await KINDS.tool('forgotten', 'later');
    expect(`${(await larder.get(first.url)).body}`).toMatch(/release\.json gives a the SHA-256 .*a\.first gives/);
  });
});
