import { appendFileSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { hashBytes } from '../../../src/transfer/manifest.ts';
import { type Larder, startLarder } from '../../support/larder.ts';
import { startRegistry } from '../../support/registry.ts';
import { testWith } from '../../support/resources.ts';
import { startS3 } from '../../support/s3.ts';
import { BLOCK, CLI_ARCHIVE, OWN_PROVIDER_SETTINGS, REPOSITORY } from '../../upgrade/fixtures/contents.ts';
import {
  clone,
  expectInit,
  expectOwnAndTools,
  expectOwnProvider,
  expectWithdrawnAndMoved,
  HOSTS,
  OWN_AND_TOOLS,
  unpack,
} from '../../upgrade/fixtures/open.ts';

const test = testWith('terraform', 'minio');

const GADGET = 'registry.terraform.io/acme/gadget/terraform-provider-gadget_1.0.0';
const PACKAGE = 'modules/registry.terraform.io/acme/net/aws/1.0.0.tar.gz';

const [registry, s3] = await Promise.all([startRegistry(), startS3()]);
await registry.stop();

function startSealed(config: object = {}): Promise<Larder> {
  return startLarder({ registry, config: { ...HOSTS, sealed: true, ...config }, env: s3.env });
}

test.for(['a directory', 'a bucket'])('an export of 0.1 is imported into %s', async (store) => {
  const root = unpack('0.1-disk');
  const larder = await startSealed(store === 'a bucket' ? { s3: s3.settings } : {});
  const sha256 = hashBytes(readFileSync(join(root, 'export/larder-export.json')));
  const imported = await larder.command(['import', join(root, 'export'), '--sha256', sha256]);
  expect(imported).toEqual({ exitCode: 0, output: '6 imported\n' });
  await expectInit(larder, root);
});

test('an export of 0.2 is imported, and without a manifest its records tell what it lacks', async () => {
  const root = unpack('0.2-disk');
  const directory = join(root, 'export');
  const larder = await startSealed({ clis: { 'get.opentofu.org': { key: join(root, 'key.asc') } } });
  expect(await larder.command(['import', directory])).toEqual({ exitCode: 0, output: '7 imported\n' });
  await expectInit(larder, root);
  expect((await larder.get(CLI_ARCHIVE)).status).toBe(200);

  const lost = [`${GADGET}_linux_amd64.zip`, PACKAGE];
  for (const path of lost) rmSync(join(directory, path));
  const { exitCode, output } = await larder.command(['import', directory]);
  expect(exitCode).toBe(1);
  for (const path of lost) expect(output).toContain(`lists ${path} and lacks it`);
});

test('an export of 0.3 is imported with its repository', async () => {
  const root = unpack('0.3-disk');
  const larder = await startSealed({ clis: { 'get.opentofu.org': { key: join(root, 'key.asc') } } });
  expect(await larder.command(['import', join(root, 'export')])).toEqual({ exitCode: 0, output: '8 imported\n' });
  await expectInit(larder, root);
  expect(await clone(larder, REPOSITORY)).toEqual(['leaf.tf']);
});

test('an export of 0.4 is imported with its own modules, their bindings, its tools and its block', async () => {
  const root = unpack('0.4-disk');
  const larder = await startSealed({ ...OWN_AND_TOOLS, clis: { 'get.opentofu.org': { key: join(root, 'key.asc') } } });
  const imported = await larder.command(['import', join(root, 'export')]);
  expect(imported).toEqual({ exitCode: 0, output: expect.stringMatching(/^14 imported$/m) });
  await expectInit(larder, root);
  await expectOwnAndTools(larder, root);
  expect(await clone(larder, REPOSITORY)).toEqual(['leaf.tf']);
  expect(await larder.command(['block'])).toEqual({ exitCode: 0, output: expect.stringContaining(BLOCK.reason) });
});

test('an export of 0.5 is imported with all that, and with its withdrawn release and its moved tool', async () => {
  const root = unpack('0.5-disk');
  const larder = await startSealed({ ...OWN_AND_TOOLS, clis: { 'get.opentofu.org': { key: join(root, 'key.asc') } } });
  const imported = await larder.command(['import', join(root, 'export')]);
  expect(imported).toEqual({ exitCode: 0, output: expect.stringMatching(/^17 imported$/m) });
  await expectInit(larder, root);
  await expectOwnAndTools(larder, root);
  await expectWithdrawnAndMoved(larder);
  expect(await clone(larder, REPOSITORY)).toEqual(['leaf.tf']);
  expect(await larder.command(['block'])).toEqual({ exitCode: 0, output: expect.stringContaining(BLOCK.reason) });
});

test('an export of 0.6 is imported with all that, and with its own provider', async () => {
  const root = unpack('0.6-disk');
  const clis = { 'get.opentofu.org': { key: join(root, 'key.asc') } };
  const larder = await startSealed({ ...OWN_AND_TOOLS, ...OWN_PROVIDER_SETTINGS, clis });
  const imported = await larder.command(['import', join(root, 'export')]);
  expect(imported).toEqual({ exitCode: 0, output: expect.stringMatching(/^20 imported$/m) });
  await Promise.all([expectInit(larder, root), expectOwnProvider(larder, root), expectOwnAndTools(larder, root)]);
  await expectWithdrawnAndMoved(larder);
  expect(await clone(larder, REPOSITORY)).toEqual(['leaf.tf']);
  expect((await larder.admin('GET', '/blocks')).blocks).toContainEqual(expect.objectContaining(BLOCK));
});

test('the manifest of 0.1 tells what is lost or changed, and nothing is exported into its directory', async () => {
  const directory = join(unpack('0.1-disk'), 'export');
  const larder = await startSealed();
  rmSync(join(directory, PACKAGE));
  appendFileSync(join(directory, `providers/${GADGET}_release.json`), ' ');
  const { exitCode, output } = await larder.command(['import', directory]);
  expect(exitCode).toBe(1);
  expect(output).toContain(`lists ${PACKAGE} and lacks it`);
  expect(output).toMatch(/gadget.* is not what larder-export.json lists.*\n2 failed, 4 imported\n$/);
  const refused = { exitCode: 2, output: expect.stringContaining('an export of Larder 0.1') };
  expect(await larder.command(['export', directory])).toEqual(refused);
});
