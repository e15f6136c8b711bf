/** Imports, exports and uploads whose input is damaged, incomplete, or from another release. */
import { hash } from 'node:crypto';
import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { LarderError } from '../../../src/common/errors.ts';
import { moduleTransfer } from '../../../src/kinds/modules/transfer.ts';
import { ExportReader } from '../../../src/transfer/export-reader.ts';
import { Importer } from '../../../src/transfer/importer.ts';
import { toolSettings } from '../../support/github.ts';
import { startInProcess } from '../../support/in-process.ts';
import { LARDER_ADMIN_TOKEN } from '../../support/larder.ts';
import { startRegistry, tarball } from '../../support/registry.ts';
import { temporaryDirectory } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

const registry = await startRegistry();
const larder = await startInProcess({ registry, config: { sealed: true, tools: toolSettings(['acme/*']) } });

const HOST = 'registry.terraform.io';
const PACKAGE = tarball('main.tf', '');
const ARCHIVE = zip({ program: 'one' });
const sha256Of = (bytes: Buffer | string) => hash('sha256', bytes);

type Files = Record<string, Buffer | string | object>;

function directoryWith(files: Files): string {
  const root = temporaryDirectory();
  for (const [path, content] of Object.entries(files)) {
    mkdirSync(dirname(join(root, path)), { recursive: true });
    writeFileSync(join(root, path), content.constructor === Object ? JSON.stringify(content) : (content as Buffer));
  }
  return root;
}

/** Imports a directory with one item, and returns what the report says about it. */
async function importItem(files: Files, ...flags: string[]) {
  const { output } = await larder.command(['import', directoryWith(files), '--json', ...flags]);
  const { items } = JSON.parse(output);
  expect(items).toHaveLength(1);
  return items[0];
}

const failure = (reason: string) => ({ state: 'failed', reason: expect.stringContaining(reason) });
const listStored = (address: string) => larder.admin('GET', `/inventory?pattern=${address}`);
const send = (method: string, path: string, body?: Buffer, headers = {}) =>
  larder.get(`/admin${path}`, { method, body, headers: { authorization: `Bearer ${LARDER_ADMIN_TOKEN}`, ...headers } });

function moduleFiles(name: string, more = {}) {
  const path = `modules/${HOST}/acme/${name}/aws/1.0.0`;
  const record = { package: `acme/${name}/aws/1.0.0`, subdir: '', sha256: sha256Of(PACKAGE), ...more };
  return { [`${path}.json`]: record, [`${path}.tar.gz`]: PACKAGE };
}

function providerFiles(type: string) {
  const filename = `terraform-provider-${type}_1.0.0_linux_amd64.zip`;
  const sha256 = sha256Of(ARCHIVE);
  const release = {
    packages: { linux_amd64: { filename, sha256 } },
    shasums: `${sha256}  ${filename}\n`,
    protocols: [],
    signingKeys: { gpg_public_keys: [] },
  };
  const [record, archive] = ['1.0.0.release.json', filename].map((name) => `${HOST}/acme/${type}/${name}`);
  return { record, archive, release, files: { [record]: release, [archive]: ARCHIVE } };
}

function toolFiles(name: string) {
  const release = {
    tag: 'v1.0.0',
    publishedAt: '2020-01-02T03:04:05.000Z',
    isPrerelease: false,
    isPrivate: false,
    files: [{ name: 't_linux_amd64', size: 3, sha256: sha256Of('one') }],
  };
  const [record, file] = ['.release.json', '/t_linux_amd64'].map((end) => `tools/github.com/acme/${name}/1.0.0${end}`);
  return { record, file, release, files: { [record]: release, [file]: 'one' } };
}

describe('import', () => {
  test.for([
    [`${HOST}/acme/dry/aws`, moduleFiles('dry')],
    [`${HOST}/acme/dry`, providerFiles('dry').files],
    ['github.com/acme/dry', toolFiles('dry').files],
  ] as const)('--dry-run tells whether %s is new, and stores nothing', async ([address, files]) => {
    expect(await importItem(files, '--dry-run')).toMatchObject({ state: 'stored' });
    expect(await listStored(address)).toEqual([]);
    expect(await importItem(files)).toMatchObject({ state: 'stored' });
    expect(await importItem(files, '--dry-run')).toMatchObject({ state: 'present' });
  });

  const [provider, tool] = [providerFiles('bad'), toolFiles('bad')];
  const module = `modules/${HOST}/acme/bad/aws`;
  const ownSums = {
    linux_amd64: {
      ...provider.release.packages.linux_amd64,
      checksums: { shasums: `${sha256Of('other')}  other.zip\n`, signingKeys: { gpg_public_keys: [] } },
    },
  };
  const otherSums = { ...provider.release, shasums: `${sha256Of('other')}  other.zip\n` };
  test.for([
    ['a damaged record of a module', { [`${module}/1.0.0.json`]: '{' }, '1.0.0.json is damaged'],
    ['a damaged record of a provider', { ...provider.files, [provider.record]: '{' }, 'release.json is damaged'],
    ['a damaged record of a tool', { ...tool.files, [tool.record]: '{' }, 'release.json is damaged'],
    ['a shared package without a record', { [`${module}/${'a'.repeat(43)}.tar.gz`]: PACKAGE }, 'missing or damaged'],
    ['a file of a tool without a record', { [tool.file]: 'one' }, `the export lacks ${tool.record}`],
    ['a tool under no version', { 'tools/github.com/acme/bad/latest/t': 'one' }, 'no file of a tool has such a path'],
    ['a tool with another tag', { ...tool.files, [tool.record]: { ...tool.release, tag: 'v2.0.0' } }, 'another tag'],
    ['an archive that SHA256SUMS lacks', { ...provider.files, [provider.record]: otherSums }, 'does not list'],
    [
      'an archive that its own SHA256SUMS lacks',
      { ...provider.files, [provider.record]: { ...provider.release, packages: ownSums } },
      'does not list',
    ],
    [
      'an archive that a network mirror names and lacks',
      {
        [`${HOST}/acme/bad/1.0.0.json`]: { archives: { linux_amd64: { url: provider.archive.split('/')[3] }, x: {} } },
      },
      `the export lists ${provider.archive} and lacks it`,
    ],
  ] as const)('refuses %s, also with --trust', async ([, files, reason]) => {
    expect(await importItem(files, '--trust')).toMatchObject(failure(reason));
    expect(JSON.stringify(await larder.admin('GET', '/inventory'))).not.toContain('acme/bad');
  });

  test('--trust does not take an archive that contradicts its record', async () => {
    const { files, archive } = providerFiles('swapped');
    const item = await importItem({ ...files, [archive]: zip({ program: 'two' }) }, '--trust');
    expect(item).toMatchObject(failure(sha256Of(ARCHIVE)));
    expect(await listStored(`${HOST}/acme/swapped`)).toEqual([]);
  });

  test('serves a module whose record names the package of another spelling', async () => {
    const files = moduleFiles('twin');
    const [record] = Object.values(files);
    await importItem(files);
    await importItem({
      [`modules/${HOST}/Acme/twin/aws/1.0.0.json`]: record,
      [`modules/${HOST}/acme/twin/aws/1.0.0.tar.gz`]: PACKAGE,
    });
    expect((await send('GET', `/packages/${HOST}/Acme/twin/aws/1.0.0.tar.gz`)).body).toEqual(PACKAGE);
  });

  test('reads the record of a module from 0.1, and then needs no --trust for the package alone', async () => {
    const path = `modules/${HOST}/acme/old/aws/1.0.0`;
    const alone = { [`${path}.tar.gz`]: PACKAGE };
    expect(await importItem(alone)).toMatchObject(failure('it has no record'));
    const record = { sha256: sha256Of(PACKAGE), subdir: '' };
    expect(await importItem({ ...alone, [`${path}.json`]: record })).toMatchObject({ state: 'stored' });
    expect(await importItem(alone)).toMatchObject({ state: 'present' });
  });

  test('a package that an earlier export has carried is missed, until the mirror has it for another module', async () => {
    const shared = `acme/first/aws/${'a'.repeat(43)}`;
    const [file, sha256] = [`modules/${HOST}/${shared}.tar.gz`, sha256Of(PACKAGE)];
    const recordOf = (name: string) => ({
      [`modules/${HOST}/acme/${name}/aws/1.0.0.json`]: { package: shared, subdir: name, sha256 },
    });
    const manifest = { format: 3, files: {}, absent: {}, earlier: { [file]: { sha256, at: '2026-01-01T00:00:00Z' } } };
    const later = { ...recordOf('second'), 'larder-export.json': manifest };
    expect(await importItem(later)).toMatchObject(failure('it was in the export of 2026-01-01'));
    expect(await importItem({ ...recordOf('first'), [file]: PACKAGE })).toMatchObject({ state: 'stored' });
    expect(await importItem({ ...recordOf('third'), 'larder-export.json': manifest })).toMatchObject({
      state: 'stored',
    });
  });
});

describe('an own module that is imported into a mirror of an earlier release', () => {
  const bindingTo = (digit: string) => ({ tag: 'v1.0.0', commit: digit.repeat(40), date: 1 });

  /** Returns the paths of the requests that have changed the mirror, and the error if there is one. */
  async function importInto(release: string, record: object, stored?: object) {
    const files = moduleFiles('own', record);
    const changes: string[] = [];
    const server = {
      async json(path: string, method = 'GET') {
        if (path === '/admin/openapi.json') return { info: { version: release } };
        if (method === 'PUT') return changes.push(path);
        return (method === 'GET' && stored) || Promise.reject(new LarderError('NOT_FOUND', 'no such route'));
      },
      async send(path: string, { method, body }) {
        if (method !== 'PUT') throw new LarderError('NOT_FOUND', 'it is not stored');
        await body.toArray();
        changes.push(path);
        return { body: { dump() {} } };
      },
    };
    const paths = Object.keys(files);
    const reader = new ExportReader(directoryWith(files), { files: {}, absent: {} }, new Set(paths), false);
    const importer = new Importer(server as never, reader, {}, async (_item, add) => void (await add()));
    const error = await moduleTransfer.importAll(paths, importer).catch((error) => error);
    return { error, changes };
  }

  test.for([
    ['0.3.0', { binding: bindingTo('a') }],
    ['0.4.0', { isPrivate: true }],
  ] as const)('is not sent to %s when that would serve it to everybody', async ([release, record]) => {
    expect(await importInto(release, record)).toMatchObject({ error: { code: 'NOT_ALLOWED' }, changes: [] });
  });

  test.for([
    ['0.4.0', { binding: bindingTo('a') }],
    ['0.3.0', { binding: bindingTo('a'), isPrivate: false }],
  ] as const)('is sent to %s when that does no harm', async ([release, record]) => {
    const changes = Object.keys(moduleFiles('own')).map((path) => `/admin/files/${path}`);
    expect(await importInto(release, record)).toEqual({ error: undefined, changes });
  });

  test('is refused when the mirror has the version from another commit', async () => {
    const { error, changes } = await importInto('0.4.0', { binding: bindingTo('a') }, { binding: bindingTo('b') });
    expect(error.message).toBe(
      `${HOST}/acme/own/aws 1.0.0 is bound to commit ${'b'.repeat(40)}, and in the export to ${'a'.repeat(40)}`,
    );
    expect(changes).toEqual([]);
  });
});

describe('export', () => {
  test.for([
    [`${HOST}/acme/lost`, providerFiles('lost').files, `providers/${providerFiles('lost').archive}`],
    ['github.com/acme/lost', toolFiles('lost').files, 'tools/github.com/acme/lost/1.0.0@t_linux_amd64.asset'],
  ] as const)('fails for %s when its file has changed in the store', async ([address, files, path]) => {
    expect(await importItem(files)).toMatchObject({ state: 'stored' });
    writeFileSync(join(larder.data, path), 'two');
    const { exitCode, output } = await larder.command(['export', temporaryDirectory(), address, '--json']);
    expect(JSON.parse(output).items).toMatchObject([
      { state: 'failed', reason: expect.stringMatching(/arrived damaged|has not been verified/) },
    ]);
    expect(exitCode).toBe(1);
  });
});

test('export --since leaves out a tool that the earlier export has carried', async () => {
  const { files, file } = toolFiles('carried');
  await importItem(files);
  const [first, second] = [temporaryDirectory(), temporaryDirectory()];
  await larder.command(['export', first, 'github.com/acme/carried']);
  await larder.command(['export', second, 'github.com/acme/carried', '--since', join(first, 'larder-export.json')]);
  expect(readdirSync(second)).toEqual(['larder-export.json']);
  const { items } = JSON.parse((await larder.command(['import', second, '--json'])).output);
  expect(items).toMatchObject([{ item: file, state: 'present' }]);
});

describe('the upload routes of 0.1', () => {
  const base64 = (text: string) => Buffer.from(text).toString('base64');
  const putRelease = (type: string, files: object) =>
    send('PUT', `/releases/${HOST}/acme/${type}/1.0.0`, Buffer.from(JSON.stringify(files)), {
      'content-type': 'application/json',
    });

  test('take an archive without a digest only when its SHA256SUMS is stored', async () => {
    const { archive, release } = providerFiles('sent');
    expect((await send('PUT', `/archives/${archive}`, ARCHIVE)).json()).toMatchObject({ code: 'DIGEST_REQUIRED' });
    expect((await putRelease('sent', { shasums: base64(release.shasums) })).status).toBe(201);
    expect((await putRelease('sent', { shasums: base64(release.shasums) })).json().outcome).toBe('present');
    expect((await send('PUT', `/archives/${archive}`, zip({ program: 'two' }))).json().code).toBe('INTEGRITY_MISMATCH');
    expect((await send('PUT', `/archives/${archive}`, ARCHIVE)).status).toBe(201);
    expect((await send('GET', `/archives/${archive}`)).body).toEqual(ARCHIVE);
  });

  test('refuse SHA256SUMS that lists no archive, or has keys and no signature', async () => {
    const empty = await putRelease('unsigned', { shasums: base64('nothing\n') });
    expect(empty.json()).toEqual({ code: 'INVALID_ARCHIVE', errors: ['shasums lists no archive'] });
    const statement = JSON.stringify({ protocols: [], signing_keys: { gpg_public_keys: [{ ascii_armor: 'key' }] } });
    const { shasums } = providerFiles('unsigned').release;
    const unsigned = await putRelease('unsigned', { shasums: base64(shasums), statement: base64(statement) });
    expect(unsigned.json()).toMatchObject({ code: 'SIGNATURE_MISMATCH' });
    expect((await send('GET', `/releases/${HOST}/acme/unsigned/1.0.0`)).status).toBe(404);
  });

  test('take the digest of a package from Repr-Digest, and keep the first bytes', async () => {
    const path = `/packages/${HOST}/acme/sent/aws/1.0.0.tar.gz`;
    const put = (body: Buffer) =>
      send('PUT', path, body, { 'repr-digest': `sha-256=:${hash('sha256', body, 'base64')}:` });
    expect((await put(PACKAGE)).json()).toMatchObject({ outcome: 'imported', sha256: sha256Of(PACKAGE) });
    expect((await put(PACKAGE)).json()).toMatchObject({ outcome: 'present' });
    expect((await put(tarball('main.tf', 'other'))).json()).toMatchObject({ code: 'DRIFT' });
    expect((await send('GET', path)).body).toEqual(PACKAGE);
  });
});
