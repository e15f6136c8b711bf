/** What happens at GitHub after a tool is mirrored: releases are withdrawn, repositories move, and pages get slow. */
import { existsSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { GITHUB_TOKEN, GitHub, toolSettings } from '../../support/github.ts';
import { startInProcess } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { startRegistry, status } from '../../support/registry.ts';
import { atEnd, temporaryDirectory } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

const registry = await startRegistry();
const github = new GitHub(registry);
const freshness = { versions: '0s', absent: '0s' };
const listed = ['acme/*', 'corp/*'];
const larder = await startInProcess({ registry, config: { tools: toolSettings(listed), freshness } });
const [inner, closed] = await Promise.all([
  startInProcess({
    registry,
    env: { NO_PROXY: 'localhost' },
    config: { tools: toolSettings(listed, { url: larder.url }), freshness },
  }),
  startInProcess({ registry, config: { tools: toolSettings(listed), sealed: true } }),
]);

const FILE = 't_linux_amd64';
const fileOf = (repository: string, version = '1.0.0') =>
  `/tools/github.com/${repository}/releases/download/v${version}/${FILE}`;
const apiOf = (repository: string, rest = '') => `/tools/api.github.com/repos/${repository}/releases${rest}`;
const lineOf = (repository: string, wanted: string) =>
  `/tools/github.com/${repository}/platforms/linux_amd64/${wanted}`;

async function publish(repository: string, versions: string[]) {
  for (const version of versions) await github.release(repository, `v${version}`, { [FILE]: version });
}

async function text(mirror: Larder, path: string, options = {}): Promise<string> {
  const { status, body } = await mirror.get(path, options);
  return status === 200 ? `${body}` : `${status} ${body}`;
}

async function store(mirror: Larder, repository: string, versions: string[]) {
  for (const version of versions) {
    expect(await text(mirror, fileOf(repository, version))).toBe(version);
    const hash = join(mirror.data, `tools/github.com/${repository}/${version}@${FILE}.asset.sha256`);
    await expect.poll(() => existsSync(hash), { interval: 5 }).toBe(true);
  }
}

async function carry(repository: string) {
  const directory = temporaryDirectory();
  expect(await larder.command(['export', directory, `github.com/${repository}`])).toMatchObject({ exitCode: 0 });
  expect(await closed.command(['import', directory])).toMatchObject({ exitCode: 0 });
}

async function seal(mirror: Larder) {
  await mirror.admin('PUT', '/seal', { sealed: true });
  atEnd(() => mirror.admin('PUT', '/seal', { sealed: false }));
}

async function restartWithoutCache() {
  await larder.stop();
  rmSync(join(larder.data, 'metadata'), { recursive: true, force: true });
  await larder.start();
}

async function listWithdrawn(mirror: Larder, address: string): Promise<string[]> {
  const entries = await mirror.admin('GET', `/inventory?pattern=${address}`);
  return entries.filter(({ withdrawn }) => withdrawn).map(({ version }) => version);
}

describe('a withdrawn release', () => {
  /** Expects that 1.0.1 is served, and that everything that chooses takes 1.0.0. */
  async function expectOnlyByName(mirror: Larder, repository: string) {
    for (const wanted of ['latest', '1', '1.0'])
      expect(await text(mirror, lineOf(repository, wanted))).toMatch(/^1\.0\.0 /);
    expect((await mirror.get(apiOf(repository))).json()).toMatchObject([{ tag_name: 'v1.0.0' }]);
    expect((await mirror.get(apiOf(repository, '/latest'))).json().tag_name).toBe('v1.0.0');
    expect(await text(mirror, `/tools/github.com/${repository}/releases/download/`)).not.toContain('1.0.1');
    const chosen = await text(mirror, '/setup/tools?format=argument', { method: 'POST', body: repository });
    expect(chosen).toMatch(/^tool \S+ 1\.0\.0 /);
    expect(await text(mirror, lineOf(repository, '1.0.1'))).toMatch(/^1\.0\.1 /);
    expect(await text(mirror, fileOf(repository, '1.0.1'))).toBe('1.0.1');
    expect(await listWithdrawn(mirror, `github.com/${repository}`)).toEqual(['1.0.1']);
  }

  test('is served only by its version, also in an outage after a restart, sealed, and after an import', async () => {
    await publish('acme/scanner', ['1.0.0', '1.0.1']);
    await store(larder, 'acme/scanner', ['1.0.0', '1.0.1']);
    await carry('acme/scanner');
    github.remove('acme/scanner', 'v1.0.1');
    await expectOnlyByName(larder, 'acme/scanner');
    await carry('acme/scanner');
    await expectOnlyByName(closed, 'acme/scanner');

    await restartWithoutCache();
    const endOutage = registry.on('api.github.com', status(401));
    await expectOnlyByName(larder, 'acme/scanner');
    endOutage();
    await seal(larder);
    await expectOnlyByName(larder, 'acme/scanner');
  });

  test('is known to an inner mirror, which does not take a blocked version for one', async () => {
    await publish('acme/chained', ['0.9.0', '1.0.0', '1.0.1']);
    for (const mirror of [larder, inner]) await store(mirror, 'acme/chained', ['0.9.0', '1.0.0', '1.0.1']);
    await larder.admin('PUT', '/blocks', { patterns: ['github.com/acme/chained 0.9.0'], reason: 'it is bad' });
    await inner.admin('PUT', '/blocks', { patterns: ['github.com/acme/chained 0.9.0'], reason: 'it is bad' });
    github.remove('acme/chained', 'v1.0.1');
    await expectOnlyByName(inner, 'acme/chained');
  });

  test('is chosen again when it is published again', async () => {
    await publish('acme/back', ['1.0.0']);
    await store(larder, 'acme/back', ['1.0.0']);
    github.remove('acme/back', 'v1.0.0');
    expect(await text(larder, lineOf('acme/back', 'latest'))).toMatch(/^404 .*offers no release/);
    await publish('acme/back', ['1.0.0']);
    expect(await text(larder, lineOf('acme/back', 'latest'))).toMatch(/^1\.0\.0 /);
    expect(await listWithdrawn(larder, 'github.com/acme/back')).toEqual([]);
  });

  test('is not chosen when its repository is gone, or when the note about it is damaged', async () => {
    await publish('acme/gone', ['1.0.0']);
    await store(larder, 'acme/gone', ['1.0.0']);
    registry.on('api.github.com/repos/acme/gone', status(404));
    expect(await text(larder, lineOf('acme/gone', 'latest'))).toMatch(/^404 .*has no public repository/);
    writeFileSync(join(larder.data, 'tools/github.com/acme/gone/withdrawn.json'), '{"ver');
    await seal(larder);
    await expect.poll(() => text(larder, lineOf('acme/gone', 'latest'))).toMatch(/^502 .*withdrawn\.json is damaged/);
    expect((await larder.admin('GET', '/status')).warnings.join()).toContain('acme/gone/withdrawn.json is damaged');
    expect(await text(larder, fileOf('acme/gone'))).toBe('1.0.0');
  });

  test('of a provider or a module stays in its list, and status, ls and the page name it', async () => {
    const location = registry.serve('https://files.example.test/net.zip', zip({ 'main.tf': '' }));
    const provider = registry.provider('acme/widget', { versions: ['1.0.1', '1.0.0'] });
    const module = registry.module('acme/net/aws', { '1.0.0': location, '1.0.1': location });
    const lists = [`/providers/${provider}/index.json`, `/registry/${module.replace('/', '/v1/modules/')}/versions`];
    const warmed = await larder.command([
      'warm',
      `--provider=${provider} 1.0.1`,
      `--module=${module} 1.0.1`,
      '--platform=linux_amd64',
      '--client=terraform',
    ]);
    expect(warmed).toMatchObject({ exitCode: 0 });
    registry.provider('acme/widget');
    registry.module('acme/net/aws', { '1.0.0': location });
    for (const list of lists) expect(await text(larder, list)).toContain('"1.0.1"');

    const [ls, { output }] = [await larder.command(['ls']), await larder.command(['status'])];
    for (const address of [`${provider}`, module]) {
      expect(ls.output).toMatch(new RegExp(`^${address} 1.0.1 .* withdrawn by its publisher$`, 'm'));
      expect(output).toContain(`the publisher of ${address} has withdrawn 1.0.1`);
      const { items } = await larder.admin('GET', `/versions?address=${address}`);
      expect(items).toMatchObject([{ version: '1.0.1', stored: { withdrawn: true } }, { version: '1.0.0' }]);
      await larder.admin('PUT', '/blocks', { patterns: [`${address} 1.0.1`], reason: 'withdrawn' });
      expect((await larder.command(['status'])).output).not.toContain(`the publisher of ${address} has withdrawn`);
    }
  });
});

describe('a repository that has moved', () => {
  const block = (mirror: Larder, pattern: string) =>
    mirror.admin('PUT', '/blocks', { patterns: [`github.com/${pattern}`], reason: 'it is bad' });

  test('is served under its old name until the new one is blocked, also when stored, sealed or imported', async () => {
    await publish('acme/old', ['1.0.0', '1.0.1']);
    github.move('acme/old', 'corp/new');
    await store(larder, 'acme/old', ['1.0.0', '1.0.1']);
    await carry('acme/old');
    await seal(larder);
    for (const mirror of [larder, closed]) {
      await block(mirror, 'corp/new 1.0.1');
      for (const path of [fileOf('acme/old', '1.0.1'), apiOf('acme/old', '/tags/v1.0.1'), lineOf('acme/old', '1.0.1')])
        expect(await text(mirror, path)).toMatch(
          /^410 .*acme\/old has moved to github.com\/corp\/new, and .*it is bad/,
        );
      expect(await text(mirror, lineOf('acme/old', 'latest'))).toMatch(/^1\.0\.0 /);
    }
  });

  test('keeps the blocks of its old name under the new one', async () => {
    await publish('acme/former', ['1.0.0', '1.0.1']);
    github.move('acme/former', 'corp/present');
    await store(larder, 'corp/present', ['1.0.1']);
    await store(larder, 'acme/former', ['1.0.0']);
    await block(larder, 'acme/former 1.0.1');
    for (const path of [fileOf('corp/present', '1.0.1'), apiOf('corp/present', '/tags/v1.0.1')])
      expect(await text(larder, path)).toMatch(/^410 .*present 1\.0\.1 is blocked under an earlier name: it is bad/);
    expect(await text(larder, lineOf('corp/present', 'latest'))).toMatch(/^1\.0\.0 /);
  });

  test('to an owner that is not listed is refused, and only a purge of the whole tool forgets that', async () => {
    await publish('acme/sold', ['1.0.0', '1.0.1']);
    await store(larder, 'acme/sold', ['1.0.0']);
    github.move('acme/sold', 'stranger/sold');
    const refusal = /^404 .*has moved to github.com\/stranger\/sold, and .*is not mirrored here/;
    for (const path of [fileOf('acme/sold', '1.0.1'), apiOf('acme/sold'), fileOf('acme/sold')])
      expect(await text(larder, path)).toMatch(refusal);
    const note = join(larder.data, 'tools/github.com/acme/sold/moved.json');
    writeFileSync(note, '');
    await expect.poll(() => text(larder, fileOf('acme/sold'))).toMatch(/^502 .*moved\.json is damaged/);
    await larder.admin('POST', '/purge', { patterns: ['github.com/acme/sold < 2.0'] });
    expect(existsSync(note)).toBe(true);
    await larder.admin('POST', '/purge', { patterns: ['github.com/acme/sold'] });
    expect(existsSync(note)).toBe(false);
  });

  test('is refused by an inner mirror that stored it before the move', async () => {
    await publish('acme/inner', ['1.0.0']);
    await store(inner, 'acme/inner', ['1.0.0']);
    github.move('acme/inner', 'corp/inner');
    await block(larder, 'corp/inner');
    await expect.poll(() => text(inner, apiOf('acme/inner'))).toMatch(/^410 .*it is bad/);
    expect(await text(inner, fileOf('acme/inner'))).toMatch(/^410 .*has moved to github.com\/corp\/inner/);
  });
});

describe('a page of 100 releases', () => {
  const versions = Array.from({ length: 60 }, (_, patch) => `1.0.${patch}`);
  const listAll = async (mirror: Larder, repository: string) =>
    (await mirror.get(apiOf(repository, '?per_page=100'))).json();

  test('that takes too long is asked for in smaller ones, and so is the next list', async () => {
    const tools = toolSettings(listed, { token: GITHUB_TOKEN });
    const mirror = await startInProcess({ registry, config: { tools, freshness }, timing: { slowMs: 100 } });
    await publish('acme/slow', versions);
    const held = [];
    registry.on('acme/slow/releases?per_page=100', (_req, res) => void held.push(res));
    expect(await listAll(mirror, 'acme/slow')).toHaveLength(60);
    await expect.poll(() => held).toHaveLength(1);
    held[0].end('[]');
    await publish('acme/slow', ['1.1.0']);
    await expect.poll(() => listAll(mirror, 'acme/slow')).toHaveLength(61);
    expect(registry.count('acme/slow/releases?per_page=100')).toBe(1);
  });

  test('that GitHub gives up on is asked for in smaller ones, also without a token', async () => {
    await publish('acme/large', versions);
    registry.on('acme/large/releases?per_page=100', status(504));
    expect(await listAll(larder, 'acme/large')).toHaveLength(60);
  });
});

test('Windows on ARM gets the program for amd64 of a tool that has no other', async () => {
  await github.tool('acme/terragrunt', '1.0.0');
  const line = await text(larder, '/tools/github.com/acme/terragrunt/platforms/windows_arm64/latest');
  expect(line).toMatch(/^1\.0\.0 .*terragrunt_windows_amd64\.exe\n$/);
});
