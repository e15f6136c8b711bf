import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { Background } from '../../src/common/background.ts';
import { Metrics } from '../../src/common/metrics.ts';
import { listInventory } from '../../src/inventory/inventory.ts';
import { moduleLayout } from '../../src/kinds/modules/layout.ts';
import { StoredPackages } from '../../src/kinds/modules/stored-packages.ts';
import { providerLayout } from '../../src/kinds/providers/layout.ts';
import { Catalog } from '../../src/storage/catalog.ts';
import { DiskFiles } from '../../src/storage/files.ts';
import { StoredFiles } from '../../src/storage/stored-files.ts';
import { atEnd, temporaryDirectory } from '../support/resources.ts';

const HOUR_MS = 3_600_000;
const DIRECTORY = 'providers/registry.example.com/acme/widget';
const MODULES = 'modules/registry.example.com';
const PATIENT = { timeout: 10_000 };

function createFiles(): DiskFiles {
  const root = temporaryDirectory();
  return new DiskFiles(root, join(root, 'partial'));
}

async function startCatalog(files: DiskFiles, maxAgeMs = HOUR_MS, maxFiles?: number): Promise<Catalog> {
  const catalog = new Catalog(files, [providerLayout, moduleLayout], maxAgeMs, new Metrics(), undefined, maxFiles);
  const background = new Background(console);
  atEnd(() => background.close());
  await catalog.start(background);
  await catalog.survey();
  atEnd(() => catalog.close());
  return catalog;
}

test('processes that write at the same moment learn all changes of each other', async () => {
  const files = createFiles();
  const catalogs = await Promise.all([1, 2, 3].map(() => startCatalog(files)));
  await Promise.all(catalogs.map((catalog, index) => catalog.writeText(`${DIRECTORY}${index}/file`, 'x')));
  const sizes = (): Promise<number[]> => Promise.all(catalogs.map(async (catalog) => (await catalog.survey()).bytes));
  await sizes(); // all three write their notices now
  for (const catalog of catalogs) await expect.poll(async () => (await catalog.survey()).bytes, PATIENT).toBe(3);
});

test('a watch ends with a change of its directory or a related one, and with no other', async () => {
  const files = createFiles();
  const [catalog, other] = [await startCatalog(files), await startCatalog(files)];
  const [module, owner] = [`${MODULES}/acme/a/aws`, `${MODULES}/acme/b/aws`];
  await catalog.list(owner);
  const [ofProvider, ofModule] = [catalog.watch(DIRECTORY), catalog.watch(module)];
  await Promise.all([catalog.list(DIRECTORY), catalog.list(module)]);
  catalog.relate(module, owner);
  expect([ofProvider(), ofModule()]).toEqual([true, true]);
  await catalog.writeText(`${DIRECTORY}/file`, 'x');
  expect([ofProvider(), ofModule()]).toEqual([false, true]);
  await other.writeText(`${owner}/file`, 'x');
  await expect.poll(ofModule, PATIENT).toBe(false);
  await catalog.list(owner);
  expect(ofModule()).toBe(false);
});

test('what is changed by hand shows when the listing has expired', async () => {
  const files = createFiles();
  await files.writeText(`${DIRECTORY}/file`, 'old');
  const catalog = await startCatalog(files, 100);
  expect(await catalog.readText(`${DIRECTORY}/file`)).toBe('old');
  await files.writeText(`${DIRECTORY}/file`, 'newer');
  await expect.poll(() => catalog.readText(`${DIRECTORY}/file`), PATIENT).toBe('newer');
  await files.remove(`${DIRECTORY}/file`);
  await expect.poll(() => catalog.survey(), PATIENT).toEqual({ bytes: 0, directories: new Map() });
});

test('a slow listing does not undo what was changed meanwhile', async () => {
  const files = createFiles();
  await files.writeText(`${DIRECTORY}/old`, 'x');
  const catalog = new Catalog(files, [providerLayout, moduleLayout], HOUR_MS, new Metrics());
  await catalog.list(DIRECTORY);
  const walk = files.walk.bind(files);
  vi.spyOn(files, 'walk').mockImplementationOnce(async function* (directory) {
    yield* walk(directory);
    await catalog.remove(`${DIRECTORY}/old`);
    await catalog.writeText(`${DIRECTORY}/new`, 'x');
  });
  catalog.expire();
  expect([...(await catalog.list(DIRECTORY)).keys()]).toEqual(['new']);
});

test('a store that does not fit into memory is listed whole, in the order of versions', async () => {
  const files = createFiles();
  const versions = ['1.2.0', '1.10.0-rc.1', '1.10.0'];
  const addresses = [...'abcdefgh'].map((name) => `registry.example.com/${name}/x`);
  const names = versions.map((version) => `terraform-provider-x_${version}_linux_amd64.zip`);
  await Promise.all(
    addresses.flatMap((address) => names.map((name) => files.writeText(`providers/${address}/${name}`, 'x'))),
  );
  const catalog = await startCatalog(files, HOUR_MS, 20);
  const store = { catalog, kinds: [new StoredFiles(providerLayout, catalog)] };
  const expected = addresses.flatMap((address) => versions.map((version) => ({ address, version })));
  expect(await listInventory(store, [])).toMatchObject(expected);
  expect((await catalog.survey()).bytes).toBe(24);
  const only = { kind: 'provider', address: 'registry.example.com/a/x' } as const;
  expect(await listInventory(store, [], only)).toMatchObject(expected.slice(0, 3));
});

test("the catalog's own files may be old or damaged", async () => {
  const files = createFiles();
  const directory = `${MODULES}/acme/a/aws`;
  const readPackage = async (): Promise<string | undefined> => {
    const catalog = await startCatalog(files);
    const packages = new StoredPackages(catalog, files);
    const [record] = await packages.readRecords(directory, await catalog.list(directory));
    await Promise.all([packages.close(), catalog.close()]);
    return record?.path;
  };
  for (const name of ['acme/a/aws/first', 'acme/a/aws/second']) {
    await files.writeText(`${directory}/1.0.0.json`, JSON.stringify({ package: name }));
    expect(await readPackage()).toBe(`${MODULES}/${name}.tar.gz`);
  }
  await files.writeText('catalog/packages.json', '[[');
  await files.writeText('catalog/changes.json', 'null');
  expect(await readPackage()).toBe(`${MODULES}/acme/a/aws/second.tar.gz`);
});

test('a catalog sends its changes and closes although the clock has been set back by an hour', async () => {
  const files = createFiles();
  const catalog = new Catalog(files, [providerLayout], HOUR_MS, new Metrics());
  const clock = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + HOUR_MS);
  atEnd(() => clock.mockRestore());
  await catalog.writeText(`${DIRECTORY}/file`, 'x');
  await catalog.survey();
  clock.mockRestore();
  await catalog.close();
  expect(await files.readText('catalog/changes.json')).toContain(DIRECTORY);
});
