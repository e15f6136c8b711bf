/** The cases of records, bindings and exports that the table in borders.test.ts does not reach. */
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { copyStore, GIT_HOST, OWN_HOST, REGISTRY, startBorders, TOKEN } from '../../support/borders.ts';
import { GITHUB_TOKEN, toolSettings } from '../../support/github.ts';
import { temporaryDirectory } from '../../support/resources.ts';

const { registry, entries, settingsOfFirst, settingsOfInner, start } = await startBorders();
const [, module, own, , tool] = entries;
const first = await start(settingsOfFirst());

const readJson = (file: string) => JSON.parse(readFileSync(file, 'utf8'));

async function store(larder, entry, address: string): Promise<void> {
  await entry.fetch(larder, address, TOKEN);
  await expect.poll(() => larder.admin('GET', `/inventory?pattern=${address}`)).toHaveLength(1);
  // A package is listed a moment before its hash file is written, and a copy of the store needs both.
  const lacksHash = (path: string) =>
    /^modules\/.*\.tar\.gz$/.test(path) && !existsSync(join(larder.data, `${path}.sha256`));
  await expect.poll(() => readdirSync(larder.data, { recursive: true }).filter(lacksHash)).toEqual([]);
}

/** Exports an own module, and changes its record into what 0.4 wrote. */
async function exportAs04(address: string, hasBinding: boolean): Promise<string> {
  await store(first, own, address);
  const directory = temporaryDirectory();
  await first.command(['export', directory, address]);
  const [record, manifest] = [own.recordOf(address), 'larder-export.json'].map((path) => join(directory, path));
  const { isPrivate: _isPrivate, binding, ...rest } = readJson(record).private;
  writeFileSync(record, JSON.stringify({ ...rest, ...(hasBinding && { binding }) }));
  writeFileSync(manifest, JSON.stringify({ ...readJson(manifest), files: {} }));
  return directory;
}

test('an own module in an export of 0.4 counts as private', async () => {
  const careless = await start(settingsOfInner({ isCareless: true }));
  expect(await careless.command(['import', await exportAs04(own.addresses.secret, true)])).toEqual({
    exitCode: 1,
    output: expect.stringContaining('set modules.namespaces.closed.registry'),
  });
});

test('a package of no known commit is not imported for a version that is bound', async () => {
  const address = own.addresses.secret;
  const directory = await exportAs04(address, false);
  await first.admin('POST', '/purge', { patterns: [address] });
  expect(await first.command(['import', directory])).toEqual({
    exitCode: 1,
    output: expect.stringMatching(/is bound to commit \w+, and in the export to no known commit/),
  });
});

test('a record that 0.4 has made from git is compared with the binding, and served while that is damaged', async () => {
  const address = own.addresses.blocked;
  await store(first, own, address);
  const larder = await start(settingsOfFirst(), (data) => {
    const file = join(copyStore(first.data, data), own.recordOf(address));
    const record = readJson(file);
    writeFileSync(file, JSON.stringify({ ...record, location: { ...record.location, binding: undefined } }));
  });
  const file = join(larder.data, 'state/own-modules/open/blocked/aws.json');
  const binding = readJson(file)['1.0.0'];
  const readExported = () => larder.admin('GET', `/files/${own.recordOf(address)}`);
  expect(await readExported()).toMatchObject({ binding: { commit: binding.commit } });

  writeFileSync(file, JSON.stringify({ '1.0.0': { ...binding, commit: 'a'.repeat(40) } }));
  await expect(own.fetch(larder, address)).rejects.toThrow(/disagree.*binds it to a{12}/);

  writeFileSync(file, '{');
  expect(await own.fetch(larder, address)).toBe('first');
  await expect(readExported()).rejects.toThrow('aws.json is damaged');
});

test('the package of an own module whose record is gone is not taken for that of the bound commit', async () => {
  const address = `${OWN_HOST}/open/unrecorded/aws`;
  own.publish(address, 'first');
  await store(first, own, address);
  const withoutRecord = (data: string) => rmSync(join(copyStore(first.data, data), own.recordOf(address)));
  const fetching = await start(settingsOfFirst(), withoutRecord);
  const importing = await start({ ...settingsOfFirst(), sealed: true }, withoutRecord);
  own.publish(address, 'later');
  for (const larder of [fetching, importing])
    await larder.admin('POST', '/purge', { patterns: [address], rebind: true });

  expect(await own.fetch(fetching, address)).toBe('later');
  await store(fetching, own, address);
  const directory = temporaryDirectory();
  await fetching.command(['export', directory, address]);
  expect(await importing.command(['import', directory])).toMatchObject({ exitCode: 0 });
  expect(await own.fetch(importing, address)).toBe('later');
});

test('a second Larder does not store the files of another commit under a location that it has cached', async () => {
  const address = own.addresses.kept;
  const settings = settingsOfInner({ first: first.url });
  const second = await start({ ...settings, freshness: {} });
  const base = `/registry/${OWN_HOST}/v1/modules/open/kept/aws`;
  expect((await second.admin('GET', `/files/${own.recordOf(address)}`)).binding).toMatchObject({ tag: 'v1.0.0' });
  own.publish(address, 'later');
  await first.admin('POST', '/purge', { patterns: [address], rebind: true });
  const answer = await second.get(`${base}/1.0.0/package.tar.gz`);
  expect(answer.json()).toMatchObject({ code: 'INTEGRITY', errors: [expect.stringContaining('is bound to commit')] });
});

test('a binding that names no commit is refused, and not taken for none', async () => {
  const address = `${REGISTRY}/mods/garbled/aws`;
  module.publish(address, 'first');
  const headers = { 'x-terraform-get': `https://files.example.test/${address}.zip`, 'larder-binding': 'commit=main' };
  registry.on('/garbled/aws/1.0.0/download', (_req, res) => void res.writeHead(204, headers).end());
  await expect(module.fetch(first, address)).rejects.toThrow(/^502 .*larder-binding that names no commit/);
});

test('a damaged record does not open the shared package of a blocked version, nor fail the list', async () => {
  const address = registry.module(`${REGISTRY}/mods/shared/aws`, {
    '1.0.0': `git::https://${GIT_HOST}/acme/kept.git?ref=v1.0.0`,
  });
  const larder = await start({ ...settingsOfFirst(), upstreams: { hosts: { [REGISTRY]: { privateNetwork: true } } } });
  await store(larder, module, address);
  await larder.admin('PUT', '/blocks', { patterns: [`${address} 1.0.0`], reason: 'it is bad' });
  await larder.stop();
  const directory = join(larder.data, 'modules', address);
  writeFileSync(join(directory, '1.0.0.json'), '');
  await larder.start();
  const shared = readdirSync(directory).find((name) => name.endsWith('.tar.gz'));
  const base = `/registry/${REGISTRY}/v1/modules/mods/shared/aws`;
  expect((await larder.get(`${base}/${shared.replace('.tar.gz', '/package.tar.gz')}`)).status).toBe(410);
  expect((await larder.get(`${base}/versions`)).status).toBe(200);
  expect((await larder.admin('GET', '/status')).warnings).toEqual([expect.stringContaining('1.0.0.json is damaged')]);
});

test('a tool that was stored before the settings called it private is exported as private', async () => {
  const address = tool.addresses.kept;
  await store(first, tool, address);
  const tools = toolSettings([{ repository: 'acme/kept', private: true }], { token: GITHUB_TOKEN });
  const larder = await start({ tools }, (data) => copyStore(first.data, data));
  expect(await larder.admin('GET', `/files/tools/${address}/1.0.0.release.json`)).toMatchObject({ isPrivate: true });
});

test('a damaged history of own namespaces stops the start', async () => {
  const starting = start(settingsOfFirst(), (data) =>
    writeFileSync(join(copyStore(first.data, data), 'state/own-namespaces.json'), '{"names":[]}'),
  );
  await expect(starting).rejects.toThrow('state/own-namespaces.json is damaged');
});
