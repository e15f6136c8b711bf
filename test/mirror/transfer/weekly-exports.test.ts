import { cpSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { installModule, installProvider } from '../../support/as-client.ts';
import { publishModule, warm, writeFiles } from '../../support/freeze.ts';
import { GitRepositories } from '../../support/git-host.ts';
import { startInProcess } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { startRegistry } from '../../support/registry.ts';
import { atEnd, temporaryDirectory } from '../../support/resources.ts';

const BLOCK = { patterns: ['*/acme/widget 1.1.0'], reason: 'deletes volumes' };
const MANIFEST = 'larder-export.json';

const registry = await startRegistry();
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on(' github.com/', repositories.serve);
const config = { git: { 'github.com': { ca: join(inject('identity'), 'ca.pem') } }, freshness: { versions: '0s' } };
const audit = join(temporaryDirectory(), 'audit.log');
const [outer, inner, forgetful] = await Promise.all([
  startInProcess({ registry, config: { ...config, log: { audit } } }),
  startInProcess({ registry, config: { ...config, log: { audit }, sealed: true } }),
  startInProcess({ registry, config: { ...config, limits: { disk: '1MB' } } }),
]);

async function run(larder: Larder, exitCode: number, ...args: string[]): Promise<string> {
  const result = await larder.command(args);
  expect(result.exitCode, result.output).toBe(exitCode);
  return result.output;
}

async function store(needs: object): Promise<void> {
  const { items } = await warm(outer, { platforms: ['linux_amd64'], client: 'terraform', ...needs });
  expect(items.filter(({ state }) => state === 'failed')).toEqual([]);
}

function listArchives(directory: string): string[] {
  const paths = readdirSync(directory, { recursive: true, encoding: 'utf8' });
  return paths.flatMap((path) => /[^/]*\.(?:zip|tar\.gz|bundle)$/.exec(path) ?? []).sort();
}

/** Expects both mirrors to offer this as the newest widget, and to serve the same for each newest version. */
async function expectBothChoose(widget: string, gadget: string): Promise<void> {
  const install = async (larder: Larder) => ({
    widget: await installProvider(larder, 'registry.terraform.io/acme/widget', widget),
    gadget: await installProvider(larder, 'registry.terraform.io/acme/gadget', gadget),
    net: await installModule(larder, 'registry.terraform.io/acme/net/aws', '1.0.0'),
  });
  const fromOuter = await install(outer);
  expect(fromOuter.widget.versions.at(-1)).toBe(widget);
  expect(fromOuter.gadget.versions.at(-1)).toBe(gadget);
  expect(await install(inner)).toEqual(fromOuter);
}

test('three weekly exports carry a new release, a block and its end', async () => {
  const [first, second, third] = [temporaryDirectory(), temporaryDirectory(), temporaryDirectory()];
  registry.provider('acme/widget', { versions: ['1.0.0', '1.1.0'] });
  registry.provider('acme/gadget');
  publishModule(registry, 'acme/net/aws', { '1.0.0': { 'main.tf': '' } });
  repositories.commit('acme/leaf.git', { 'main.tf': '' }, 'v1');
  await store({
    providers: ['acme/widget 1.0.0', 'acme/widget 1.1.0', 'acme/gadget'],
    modules: ['acme/net/aws', 'github.com/acme/leaf?ref=v1'],
  });
  await run(outer, 0, 'export', first);
  expect(await run(inner, 0, 'import', first)).toBe('5 imported\n');
  await expectBothChoose('1.1.0', '1.0.0');

  registry.provider('acme/gadget', { versions: ['1.0.0', '2.0.0'] });
  repositories.commit('acme/leaf.git', { 'b.tf': '' }, 'v2');
  await store({ providers: ['acme/gadget 2.0.0'], modules: ['github.com/acme/leaf?ref=v2'] });
  await outer.admin('PUT', '/blocks', BLOCK);
  expect(await run(outer, 0, 'export', second, '--since', join(first, MANIFEST))).toContain(
    'has the block in its place',
  );
  expect(listArchives(second)).toEqual(['leaf.bundle', 'terraform-provider-gadget_2.0.0_linux_amd64.zip']);
  expect(await run(inner, 0, 'import', second)).toBe(
    `*/acme/widget 1.1.0  is blocked, as at ${outer.host}: deletes volumes\n2 imported, 4 already cached\n`,
  );
  await expectBothChoose('1.0.0', '2.0.0');

  await outer.admin('DELETE', '/blocks', { patterns: BLOCK.patterns });
  await run(outer, 0, 'export', third, '--since', second);
  expect(listArchives(third)).toEqual([]);
  expect(await run(inner, 0, 'import', third)).toMatch(/1\.1\.0 +is no longer blocked.*\n6 already cached\n$/);
  await expectBothChoose('1.1.0', '2.0.0');

  await run(forgetful, 0, 'import', first);
  expect(await run(forgetful, 1, 'import', third, '--dry-run')).toContain('4 already cached, 2 failed');
  const { at } = JSON.parse(readFileSync(join(second, MANIFEST), 'utf8')).blocks;
  const skipped = await run(forgetful, 1, 'import', third);
  for (const name of ['gadget_2.0.0_linux_amd64.zip', 'leaf.bundle'])
    expect(skipped).toMatch(new RegExp(`${name} +the mirror lacks it, and it was in the export of ${at}`));
  expect(skipped).toContain('4 already cached, 2 failed');
  expect(skipped).toContain('export github.com/acme/leaf without --since');

  // Copied over each other, they are one network mirror.
  cpSync(second, first, { recursive: true });
  const index = readFileSync(join(first, 'registry.terraform.io/acme/gadget/index.json'), 'utf8');
  expect(Object.keys(JSON.parse(index).versions).sort()).toEqual(['1.0.0', '2.0.0']);

  const lines = readFileSync(audit, 'utf8');
  for (const path of ['1.0.0.release.json', 'aws/1.0.0.json', 'blocks.json'])
    expect(lines).toMatch(new RegExp(`"event":"changed".*"method":"PUT","path":"/admin/files/[^"]*${path}"`));
  const [, job] = /"event":"changed".*"path":"\/admin\/warm","job":"([\w-]+)"/.exec(lines) ?? [];
  expect(lines).toMatch(new RegExp(`"event":"job ended","job":"${job}".*acme/widget 1.1.0 linux_amd64`));
});

test('an import names what had to make room again, and what it cannot take', async () => {
  const providers = ['one', 'two', 'three'].map((type) => `${registry.provider(`large/${type}`, { size: 400_000 })}`);
  await store({ providers });
  const unpacked = 'registry.terraform.io/acme/unpacked/1.0.0/linux_amd64';
  const directory = writeFiles({ [`${unpacked}/terraform-provider-unpacked_v1.0.0`]: '', 'loose.zip': '' });
  await run(outer, 0, 'export', directory, 'registry.terraform.io/large');
  const output = await run(forgetful, 1, 'import', directory);
  expect(output).toMatch(/large\/one\/.*it was removed again to make room.*limits.disk/);
  expect(output).toMatch(new RegExp(`${unpacked} +it is skipped: an unpacked provider`));
  expect(output).toMatch(/loose.zip +it is skipped/);
  expect(output).toContain('3 failed, 2 imported');
  expect(await run(outer, 2, 'export', directory, '--since', join(directory, 'loose.zip'))).toMatch(
    /is no manifest.*it is empty/,
  );
});

test('a dry run judges by the blocks that it would leave, and the hints help', async () => {
  const [first, skipped, third, again] = Array.from({ length: 4 }, () => temporaryDirectory());
  const address = 'registry.terraform.io/late/widget';
  const patterns = ['*/late/widget 1.1.0'];
  registry.provider('late/widget', { versions: ['1.0.0', '1.1.0'] });
  await store({ providers: ['late/widget 1.0.0', 'late/widget 1.1.0'] });
  await outer.admin('PUT', '/blocks', { ...BLOCK, patterns });
  await run(outer, 1, 'export', first, address);
  await run(inner, 1, 'import', first);
  await outer.admin('DELETE', '/blocks', { patterns });
  await run(outer, 0, 'export', skipped, address, '--since', first);
  await run(outer, 0, 'export', third, address, '--since', skipped);
  expect(await run(inner, 0, 'import', skipped, '--dry-run')).toContain('1 would be imported, 1 already cached');
  expect(await run(inner, 1, 'import', third, '--dry-run')).toContain('1 already cached, 1 failed');

  await inner.admin('DELETE', '/blocks', { patterns });
  expect(await run(inner, 0, 'block')).toContain(`lifted here, still blocked at ${outer.host}`);

  const output = await run(inner, 1, 'import', third);
  expect(output).toContain('1 already cached, 1 failed');
  expect(output).toContain(`export ${address} without --since`);
  expect(await inner.admin('GET', '/blocks')).toEqual({ blocks: [] });
  await run(outer, 0, 'export', again, address);
  expect(await run(inner, 0, 'import', again)).toContain('1 imported');
});

test('the record of an import destroys no package that lacks its hash', async () => {
  publishModule(registry, 'late/net/aws', { '1.0.0': { 'main.tf': '' } });
  await store({ modules: ['late/net/aws'] });
  const path = 'modules/registry.terraform.io/late/net/aws/1.0.0';
  const record = await outer.admin('GET', `/files/${path}.json`);
  const bytes = readFileSync(join(outer.data, `${path}.tar.gz`));
  const importRecord = async (copy: Buffer, module: string): Promise<void> => {
    const file = join(inner.data, `${path.replace('net', module)}.tar.gz`);
    mkdirSync(dirname(file), { recursive: true });
    writeFileSync(file, copy);
    await inner.admin('PUT', `/files/${path.replace('net', module)}.json`, {
      ...record,
      package: `late/${module}/aws/1.0.0`,
    });
  };
  await importRecord(bytes, 'net');
  expect(readFileSync(join(inner.data, `${path}.tar.gz`))).toEqual(bytes);
  await importRecord(Buffer.from('other bytes'), 'dns');
  expect(readFileSync(join(inner.data, `damaged/${path.replace('net', 'dns')}.tar.gz`), 'utf8')).toBe('other bytes');
});

test('the hints for a damaged bundle without a clone lead to its repair', async () => {
  const [first, second] = [temporaryDirectory(), temporaryDirectory()];
  const address = 'github.com/acme/worn';
  repositories.commit('acme/worn.git', { 'main.tf': '' }, 'v1');
  await store({ modules: [`${address}?ref=v1`] });
  await run(outer, 0, 'export', first, address);
  await run(inner, 0, 'import', first);
  await run(outer, 0, 'export', second, address, '--since', first);
  const bundle = join(inner.data, `repositories/${address}.bundle`);
  const bytes = readFileSync(bundle);
  bytes[bytes.length - 25] ^= 1;
  writeFileSync(bundle, bytes);
  rmSync(join(inner.data, 'git'), { recursive: true });
  expect(await run(inner, 1, 'import', second)).toMatch(/run larder verify; .*worn without --since/);
  expect(await run(inner, 1, 'verify')).toContain(`export ${address} without --since`);
  expect(await run(inner, 0, 'import', first)).toContain('1 imported');
  await run(inner, 0, 'import', second);
});
