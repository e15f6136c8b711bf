/** What `gaps` and `warm` print can be trusted and followed. */

import { execSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test, vi } from 'vitest';
import { GIT, gaps, needsIn, shortNames, startUpstreams, warm, writeFiles } from '../../support/freeze.ts';
import { startInProcess } from '../../support/in-process.ts';
import { atEnd } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

const HOST = 'registry.terraform.io';
const FILES = 'https://files.example.test';
const TERRAFORM = { client: 'terraform', platform: ['linux_amd64'] };

const { registry, repositories, config } = await startUpstreams();
const larder = await startInProcess({
  registry,
  config: { ...config, publicUrl: 'https://larder.example.test' },
});

const lock = (hash: string) => `provider "${HOST}/hashicorp/null" {\n version = "1.0.0"\n hashes = ["${hash}"]\n}\n`;

/** Counts the runs of git from now until the end of the test. */
function watchGit(): () => number {
  const bin = writeFiles({ runs: '' });
  const git = `${execSync('command -v git')}`.trim();
  writeFileSync(join(bin, 'git'), `#!/bin/sh\necho >> ${bin}/runs\nexec ${git} "$@"\n`, { mode: 0o755 });
  vi.stubEnv('PATH', `${bin}:${process.env['PATH']}`);
  atEnd(vi.unstubAllEnvs);
  return () => readFileSync(join(bin, 'runs')).length;
}

test('larder lock is advised where it helps, and only there', async () => {
  const directory = writeFiles({
    'lacks/main.tf': 'provider "null" {}',
    'lacks/.terraform.lock.hcl': lock(`h1:${'A'.repeat(43)}=`),
    'wrong/main.tf': 'provider "null" {}',
    'wrong/.terraform.lock.hcl': lock(`zh:${'1'.repeat(64)}`),
  });
  await warm(larder, await needsIn(directory, ['.'], TERRAFORM));
  const findReasons = async () =>
    (await gaps(larder, await needsIn(directory, ['.'], TERRAFORM))).missing.map(({ reason }) => reason);
  const [lacks = '', wrong] = await findReasons();
  expect(wrong).toContain('the lock file names other bytes than the registry');
  expect(wrong).not.toContain('larder lock');
  const [file = '', ...options] = /larder lock (.*) adds them/.exec(lacks)?.[1]?.split(' ') ?? [];
  expect(await larder.command(['lock', join(directory, file), ...options])).toMatchObject({ exitCode: 0 });
  expect(await findReasons()).toEqual([wrong]);
});

test('purge, also in another process, lets the registry be asked for what it did not have', async () => {
  const status = async () => (await larder.get(`/providers/${HOST}/acme/late/index.json`)).status;
  expect(await status()).toBe(404);
  registry.provider(`${HOST}/acme/late`);
  expect(await status()).toBe(404);
  await larder.command(['purge', `${HOST}/acme/late`], '');
  await expect.poll(status).toBe(200);
});

test('warm asks again for a release that is newer than the cached list', async () => {
  const larder = await startInProcess({ registry, timing: { incompleteMs: 200 } });
  const warmVersion = async (version: string) => {
    const providers = [`${HOST}/acme/fresh ${version}`];
    return (await warm(larder, { client: 'terraform', platforms: ['linux_amd64'], providers })).items[0]?.state;
  };
  registry.provider(`${HOST}/acme/fresh`);
  expect(await warmVersion('1.0.0')).toBe('stored');
  registry.provider(`${HOST}/acme/fresh`, { versions: ['1.0.0', '1.1.0'] });
  await expect.poll(() => warmVersion('1.1.0')).toBe('stored');
});

test('an archive that is wrongly labelled gzip is named as such', async () => {
  const url = registry.serve(`${FILES}/labelled.zip`, zip({ 'main.tf': '' }), { 'content-encoding': 'gzip' });
  registry.module(`${HOST}/acme/labelled/aws`, { '1.0.0': url });
  const { items } = await warm(larder, { modules: ['acme/labelled/aws'], client: 'terraform' });
  const reason = expect.stringContaining('/labelled.zip with "Content-Encoding: gzip", but it is no valid gzip');
  expect(items).toMatchObject([{ state: 'failed', reason }]);
});

test('gaps by itself knows publicUrl, names a common cause a few times, and prints no forged line', async () => {
  const forged = String.raw`a\r\nnothing is missing\n::error::b\u001b[2K ##[error]c`;
  const units = Array.from({ length: 9 }, (_, index) => [
    `u${index}/terragrunt.hcl`,
    'include {\n path = "../root.hcl"\n}',
  ]);
  const directory = writeFiles({
    ...Object.fromEntries(units),
    'own/terragrunt.hcl': 'terraform {\n source = "tfr://larder.example.test/acme/net/aws?version=1.0.0"\n}',
    'forged/main.tf': `module "a" {\n source = "./${forged}"\n}`,
  });
  const { exitCode, output } = await larder.command(['gaps', directory], '');
  expect(exitCode).toBe(1);
  expect(output).not.toContain('mirrorNames');
  expect(output).toMatch(/^registry\.\w+\.\w+\/acme\/net\/aws 1\.0\.0 +it is not stored/m);
  expect(output.match(/root\.hcl is not among the files/g)).toHaveLength(5);
  expect(output).toMatch(/^and 4 more/m);
  expect(output).toContain(String.raw`a\u000d\u000anothing is missing\u000a::error::b\u001b[2K \u0023#[error]c`);
});

test('the spellings of a module share one package, unless their files differ', async () => {
  const spellings = ['Acme/Case/aws', 'acme/case/aws', 'ACME/case/aws', 'acme/CASE/aws'];
  const publish = (path: string, text: string) =>
    registry.module(`${HOST}/${path}`, { '1.0.0': registry.serve(`${FILES}/${path}.zip`, zip({ 'main.tf': text })) });
  const download = async (path: string) => {
    const { status, body } = await larder.get(`/registry/${HOST}/v1/modules/${path}/1.0.0/package.tar.gz`);
    expect(status).toBe(200);
    return body.toString('hex');
  };
  const listPackages = () =>
    readdirSync(join(larder.data, 'modules'), { recursive: true, encoding: 'utf8' }).filter((path) =>
      /case.*\.sha256$/i.test(path),
    );
  for (const path of spellings) publish(path, '# same');
  const first = await download('Acme/Case/aws');
  expect(await Promise.all(spellings.map(download))).toEqual(spellings.map(() => first));
  expect(listPackages()).toHaveLength(1);
  const modules = spellings.map((path) => `${HOST}/${path}`);
  expect(await gaps(larder, { modules })).toMatchObject({ missing: [], problems: [] });

  publish('acme/Case/aws', '# other');
  expect(await download('acme/Case/aws')).not.toBe(first);
  await expect.poll(listPackages).toHaveLength(2);

  // The first spelling loses its package and gets other bytes, which the others must not take for theirs.
  await larder.admin('POST', '/purge', { patterns: [`${HOST}/acme/case/aws`], unused: '0s' });
  publish('Acme/Case/aws', '# changed');
  expect(await download('Acme/Case/aws')).not.toBe(first);
  await expect.poll(listPackages).toHaveLength(1);
  expect(await download('acme/case/aws')).toBe(first);
});

test('gaps runs git a few times for each source, and follows the links in a commit', async () => {
  const files = {
    'real/main.tf': 'provider "null" {}',
    'real/loop': '-> ..',
    'data/text': 'provider "random" {}',
    'real/linked.tf': '-> ../data/text',
    'real/outside.tf': '-> ../../a.tf',
    'real/self.tf': '-> self.tf',
    module: '-> real',
  };
  repositories.commit('acme/many.git', files, 'v0');
  for (const tag of ['v1', 'v2']) repositories.commit('acme/many.git', { tag }, tag);
  const call = (tag: string) => `module "${tag}" {\n source = "git::${GIT}/acme/many.git//module?ref=${tag}"\n}\n`;
  const text = ['v0', 'v1', 'v2'].map(call).join('');
  const needs = await needsIn(writeFiles({ 'a/main.tf': text, 'b/main.tf': text }), ['.'], TERRAFORM);
  const { items, problems } = await warm(larder, needs);
  expect(problems).toEqual([]);
  expect(shortNames(items)).toEqual(['git:many v0', 'git:many v1', 'git:many v2', 'tf:null 2.0.0', 'tf:random 2.0.0']);
  const countGitRuns = watchGit();
  expect(await gaps(larder, needs)).toMatchObject({ missing: [], problems: [] });
  expect(countGitRuns()).toBeGreaterThan(0);
  expect(countGitRuns()).toBeLessThanOrEqual(3 + 3 * 4);
});
