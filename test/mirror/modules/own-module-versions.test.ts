/** A version of an own module is bound to the commit that its tag had when it was first seen. */

import { existsSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { startInProcess } from '../../support/in-process.ts';
import { download, GIT_HOST, listVersions, startCompanyGit } from '../../support/own-modules.ts';
import { temporaryDirectory } from '../../support/resources.ts';

const { registry, repositories, git, startOwn } = await startCompanyGit((options) =>
  startInProcess({ timing: { allReplicasMs: 0 }, ...options }),
);
const larder = await startOwn();

const repositoryOf = (name) => `platform/terraform-aws-${name}.git`;
const release = (name, tag, text = `# ${tag}`) => repositories.commit(repositoryOf(name), { 'main.tf': text }, tag);
const refresh = (module, at = larder) => at.admin('POST', `/refresh?module=${module}`);
const warningsAbout = async (text, at = larder) =>
  (await at.admin('GET', '/status')).warnings.filter((each) => each.includes(text));
const untilStored = (module, version, at = larder) =>
  expect.poll(() => existsSync(join(at.data, `modules/${at.name}/${module}/${version}.tar.gz.sha256`))).toBe(true);

/** Replaces the only commit of a repository, so that no branch or tag has the old one, and the host forgets it. */
function rewrite(name, tag, text) {
  const repository = repositoryOf(name);
  writeFileSync(join(repositories.root, repository, 'main.tf'), text);
  git(repository, ['commit', '--all', '--amend', '--message=again']);
  git(repository, ['tag', '--force', tag]);
  git(repository, ['reflog', 'expire', '--expire=now', '--all']);
  git(repository, ['gc', '--prune=now']);
}

describe('a version never changes', () => {
  test('after its tag has moved: not at a replica without the clone, and not after eviction or a purge, until it is rebound', async () => {
    const own = await startOwn();
    const [module, address] = ['platform/moved/aws', `${own.name}/platform/moved/aws`];
    const commit = release('moved', 'v1.0.0', '# first');
    await listVersions(own, module);
    rewrite('moved', 'v1.0.0', '# second');
    await refresh(module, own);
    const warning = expect.stringContaining(
      `${address} 1.0.0 stays at commit ${commit.slice(0, 12)}, although its tag v1.0.0 has moved`,
    );
    expect(await warningsAbout(module, own)).toEqual([warning]);
    expect((await own.admin('GET', `/versions?address=${address}`)).warnings).toEqual([warning]);
    expect(await own.admin('GET', `/release?address=${address}&version=1.0.0`)).toMatchObject({
      commit,
      warnings: [warning],
    });

    const first = await download(own, module, '1.0.0');
    expect(first.files).toEqual({ 'main.tf': '# first' });
    await untilStored(module, '1.0.0', own);
    await own.stop();
    for (const path of ['git', 'metadata', `modules/${address}`]) rmSync(join(own.data, path), { recursive: true });
    await own.start();
    expect((await download(own, module, '1.0.0')).body).toEqual(first.body);
    await untilStored(module, '1.0.0', own);

    writeFileSync(join(own.data, `modules/${address}/1.0.0.tar.gz`), 'damaged');
    expect(await own.command(['verify'])).toMatchObject({ exitCode: 0 });
    expect((await download(own, module, '1.0.0')).body).toEqual(first.body);
    expect(await own.command(['purge', `${address} 1.0.0`])).toMatchObject({ exitCode: 0 });
    expect((await download(own, module, '1.0.0')).body).toEqual(first.body);
    await untilStored(module, '1.0.0', own);
    expect(await own.command(['purge', '*'])).toMatchObject({ exitCode: 0 });
    await expect(download(own, module, '1.0.0')).rejects.toThrow(/502 .*no longer has the commit.*--rebind/);

    const rebind = ['purge', '--rebind', `${address} 1.0.0`];
    expect((await own.command([...rebind, '--unused', '1d'])).output).toContain('rebind cannot be combined');
    expect(await warningsAbout(module, own)).toEqual([expect.stringContaining(`purge --rebind '${address} 1.0.0'`)]);
    expect(await own.command(rebind)).toMatchObject({ exitCode: 0 });
    expect((await download(own, module, '1.0.0')).files).toEqual({ 'main.tf': '# second' });
    expect(await warningsAbout(module, own)).toEqual([]);
  });

  test('at a mirror that has imported it and then reaches git; one that has bound another commit refuses the import', async () => {
    const [module, address] = ['platform/carried/aws', `${larder.name}/platform/carried/aws`];
    release('carried', 'v1.0.0', '# first');
    const first = await download(larder, module, '1.0.0');
    await untilStored(module, '1.0.0');
    const carried = temporaryDirectory();
    expect(await larder.command(['export', carried, address])).toMatchObject({ exitCode: 0 });
    git(repositoryOf('carried'), ['tag', '--delete', 'v1.0.0']);
    release('carried', 'v1.0.0', '# second');

    const second = await startOwn({}, larder.name);
    expect(await second.command(['import', carried])).toMatchObject({ exitCode: 0 });
    await refresh(module, second);
    expect(await warningsAbout(module, second)).toEqual([expect.stringContaining('its tag v1.0.0 has moved')]);
    await second.admin('POST', '/purge', { patterns: ['*'], unused: '0s' });
    expect((await download(second, module, '1.0.0')).body).toEqual(first.body);
    await untilStored(module, '1.0.0', second);

    await second.admin('POST', '/purge', { patterns: [address], rebind: true });
    await refresh(module, second);
    const refused = await second.command(['import', carried]);
    expect(refused).toEqual({ exitCode: 1, output: expect.stringMatching(/is bound to commit .* --rebind/) });
    expect((await download(second, module, '1.0.0')).files).toEqual({ 'main.tf': '# second' });
    await untilStored(module, '1.0.0', second);
    const stored = await second.command(['import', carried]);
    expect(stored).toEqual({ exitCode: 1, output: expect.stringMatching(/is bound to commit .* --rebind/) });

    // A mirror that knows the first one only as a registry would serve the module without a token.
    const plain = await startInProcess({
      registry,
      config: { sealed: true, upstreams: { hosts: { [larder.name]: {} } } },
    });
    const open = await plain.command(['import', carried]);
    expect(open).toEqual({ exitCode: 1, output: expect.stringContaining('set modules.namespaces.platform.registry') });
    expect((await plain.get(`/registry/${larder.name}/v1/modules/${module}/versions`)).status).toBe(503);
  });

  test('after another replica has rebound it: the location that this one remembers makes no package', async () => {
    const module = 'platform/rebound/aws';
    release('rebound', 'v1.0.0', '# first');
    await download(larder, module, '1.0.0');
    await untilStored(module, '1.0.0');
    git(repositoryOf('rebound'), ['tag', '--delete', 'v1.0.0']);
    release('rebound', 'v1.0.0', '# second');
    // As in the middle of that replica's purge: the binding and the package are gone, and the record is still there.
    writeFileSync(join(larder.data, `state/own-modules/${module}.json`), '{}');
    await larder.admin('POST', '/purge', { patterns: [`${larder.name}/${module}`], unused: '0s' });
    await refresh(module);
    await expect.poll(async () => (await download(larder, module, '1.0.0')).files).toEqual({ 'main.tf': '# second' });
  });

  test('when its commit is lost everywhere, the download fails', async () => {
    const module = 'platform/gone/aws';
    release('gone', 'v1.0.0', '# first');
    await listVersions(larder, module);
    rewrite('gone', 'v1.0.0', '# second');
    await larder.admin('POST', '/purge', { patterns: [`${GIT_HOST}/platform/terraform-aws-gone`] });
    await expect(download(larder, module, '1.0.0')).rejects.toThrow(/502 .*no longer has the commit/);
  });

  test('when two tags name it, and the other one is reported', async () => {
    release('twice', 'v1.0.0');
    release('twice', '1.0.0');
    expect((await download(larder, 'platform/twice/aws', '1.0.0')).files).toEqual({ 'main.tf': '# v1.0.0' });
    expect(await warningsAbout('platform/twice/aws')).toEqual([
      expect.stringContaining('although the tag 1.0.0 is at'),
    ]);
  });

  test('when its tag is deleted: it stays if it is stored, and is bound even if not', async () => {
    const module = 'platform/deleted/aws';
    for (const tag of ['v1.0.0', 'v1.1.0', 'v1.2.0']) release('deleted', tag);
    await download(larder, module, '1.0.0');
    await untilStored(module, '1.0.0');
    git(repositoryOf('deleted'), ['tag', '--delete', 'v1.0.0', 'v1.1.0']);
    await refresh(module);
    expect(await listVersions(larder, module)).toEqual(['1.0.0', '1.2.0']);
    expect((await download(larder, module, '1.0.0')).files).toEqual({ 'main.tf': '# v1.0.0' });
    release('deleted', 'v1.1.0', '# again');
    await refresh(module);
    expect((await download(larder, module, '1.1.0')).files).toEqual({ 'main.tf': '# v1.1.0' });
  });

  test('while the store is away or its binding is damaged', async () => {
    const own = await startOwn({ freshness: { versions: '0s' } });
    const module = 'platform/outage/aws';
    release('outage', 'v1.0.0', '# first');
    await listVersions(own, module);
    rewrite('outage', 'v1.0.0', '# second');
    const [state, file] = [join(own.data, 'state'), join(own.data, `state/own-modules/${module}.json`)];

    renameSync(state, `${state}.away`);
    await expect(download(own, module, '1.0.0')).rejects.toThrow(/^500 /);
    expect(existsSync(file)).toBe(false);
    renameSync(`${state}.away`, state);

    const text = readFileSync(file, 'utf8');
    writeFileSync(file, '');
    await expect(download(own, module, '1.0.0')).rejects.toThrow(/^500 .*is damaged/);
    expect(await warningsAbout('outage/aws.json is damaged', own)).toHaveLength(1);
    writeFileSync(file, text);
    expect((await download(own, module, '1.0.0')).files).toEqual({ 'main.tf': '# first' });
  });
});
