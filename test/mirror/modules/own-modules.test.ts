/** What own modules promise, asked over HTTP. test/clients/ has the real clients. */

import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test, vi } from 'vitest';
import { parse } from 'yaml';
import { TIMING } from '../../../src/common/timing.ts';
import { movedTo } from '../../support/git-host.ts';
import { startInProcess } from '../../support/in-process.ts';
import {
  askAsReader,
  download,
  GIT_HOST,
  listVersions,
  MONOREPO,
  READER_TOKEN,
  readRecipe,
  startCompanyGit,
} from '../../support/own-modules.ts';
import { status } from '../../support/registry.ts';
import { temporaryDirectory } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

const PUBLIC = ['registry.opentofu.org', 'registry.terraform.io'];
const asReader = { authorization: `Bearer ${READER_TOKEN}` };

const { registry, repositories, git, startOwn, startSecond } = await startCompanyGit((options) =>
  startInProcess({ timing: { allReplicasMs: 0 }, ...options }),
);
const namespaces = {
  together: { repository: `${GIT_HOST}/infra/together.git`, directory: '{name}', system: 'aws', anonymous: 'read' },
  lost: { repository: `${GIT_HOST}/infra/lost.git`, tag: '{name}-{version}', system: 'aws' },
};
const warm = { mirrorNames: ['alias.example.test'] };
const larder = await startOwn({ namespaces, warm });

const repositoryOf = (name) => `platform/terraform-aws-${name}.git`;
const release = (name, tag, text = `# ${tag}`) => repositories.commit(repositoryOf(name), { 'main.tf': text }, tag);
const refresh = (module, at = larder) => at.admin('POST', `/refresh?module=${module}`);
const call = (source) => `module "m${source.length}" { source = "${source}" }\n`;
const untilStored = (module, version, at = larder) =>
  expect.poll(() => existsSync(join(at.data, `modules/${at.name}/${module}/${version}.tar.gz.sha256`))).toBe(true);

test("a block of a public namespace under the mirror's hostname is refused, with the pattern that works", async () => {
  for (const host of [larder.name, 'alias.example.test']) {
    const { exitCode, output } = await larder.command(['block', `${host}/acme/vpc/aws 1.0.0`, '--reason', 'it leaks']);
    expect([exitCode, output]).toEqual([
      2,
      expect.stringMatching(/block nothing.*'registry\.\S+\/acme\/vpc\/aws 1.0.0'/s),
    ]);
  }
  const own = await larder.command(['block', `${larder.name}/platform/vpc/aws`, '--dry-run']);
  expect(own).toMatchObject({ exitCode: 0 });
});

describe('versions', () => {
  test('are the tags that fit: annotated ones, prereleases and those on no branch, too', async () => {
    const repository = repositoryOf('tags');
    release('tags', '1.0.0');
    for (const tag of ['v1', 'v1.1', 'latest', 'v2.0.0-rc.1']) git(repository, ['tag', tag]);
    git(repository, ['tag', 'v9.0.0', 'HEAD:main.tf']);
    git(repository, ['checkout', '--detach']);
    repositories.commit(repository, { 'main.tf': '# on no branch' });
    git(repository, ['tag', '--annotate', '--message=release', 'v1.1.0'], {
      GIT_COMMITTER_DATE: '2021-02-03T04:05:06Z',
    });
    git(repository, ['checkout', 'main']);

    expect(await listVersions(larder, 'platform/tags/aws')).toEqual(['1.0.0', '1.1.0', '2.0.0-rc.1']);
    expect((await download(larder, 'Platform/Tags/AWS', '1.1.0')).files).toEqual({ 'main.tf': '# on no branch' });
    const dates = await larder.get(`/registry/${larder.name}/dates/platform/tags/aws`, { headers: asReader });
    expect(dates.json().releases).toContainEqual({ version: '1.1.0', releaseTimestamp: '2021-02-03T04:05:06.000Z' });
  });

  test('of modules that are tagged together are the tags that have their directory, from one fetch', async () => {
    repositories.commit('infra/together.git', { 'old/main.tf': '' }, 'v1.0.0');
    repositories.commit('infra/together.git', { 'new/main.tf': '' }, 'v1.1.0');
    const lists = await Promise.all(['old', 'new'].map((name) => listVersions(larder, `together/${name}/aws`)));
    expect(lists).toEqual([['1.0.0', '1.1.0'], ['1.1.0']]);
    const unknown = await larder.get('/v1/modules/together/other/aws/versions');
    expect(unknown.status).toBe(404);
    expect(`${unknown.body}`).toContain('with the directory other');
    expect(registry.count('together.git/info/refs')).toBe(1); // each fetch begins there
  });

  test('are answered from the cache of answers, as those of a mirrored module are', async () => {
    release('warm', 'v1.0.0');
    const countLookups = async () => `${(await larder.get('/metrics')).body}`.match(/^.*cache="metadata".*$/gm);
    // A new file in the store ends a cached answer, so the first rounds may still be routed.
    await vi.waitFor(async () => {
      await listVersions(larder, 'platform/warm/aws');
      const before = await countLookups();
      for (let round = 0; round < 5; round += 1) await listVersions(larder, 'platform/warm/aws');
      expect(before).not.toBeNull();
      expect(await countLookups()).toEqual(before);
    }, 30_000);
  });

  test('show without a refresh request when the list has expired', async () => {
    const quick = await startOwn({ freshness: { versions: '200ms' } });
    release('quick', 'v1.0.0');
    await listVersions(quick, 'platform/quick/aws');
    release('quick', 'v1.1.0');
    await expect.poll(() => listVersions(quick, 'platform/quick/aws')).toEqual(['1.0.0', '1.1.0']);
  });

  test('count from first sight for a cooldown, whatever date their tag has', async () => {
    const cooled = await startOwn({ cooldown: '7d' });
    const old = { GIT_COMMITTER_DATE: '2020-01-01T00:00:00Z' };
    release('cool', 'v1.0.1');
    git(repositoryOf('cool'), ['tag', '--annotate', '--message=old', 'v1.0.0'], old);
    expect(await listVersions(cooled, 'platform/cool/aws')).toEqual(['1.0.0']);
    git(repositoryOf('cool'), ['tag', '--annotate', '--message=backdated', 'v1.0.2'], old);
    const held = /1\.0\.2 is new and held back until \d{4}-\d\d-\d\d, 1\.0\.1 is new and held back until/;
    const refreshed = await cooled.command(['refresh', 'platform/cool/aws']);
    expect(refreshed).toEqual({ exitCode: 0, output: expect.stringMatching(held) });
    expect(refreshed.output).toContain(
      `fetched 1 repository\nlarder: ${cooled.name}/platform/cool/aws has 1.0.2, 1.0.1, 1.0.0;`,
    );
    const heldVersion = { kind: 'module', address: `${cooled.name}/platform/cool/aws`, until: expect.any(String) };
    expect(await cooled.admin('GET', '/held')).toEqual({
      rules: [{ pattern: '*', ageMs: 7 * 86_400_000 }],
      held: ['1.0.2', '1.0.1'].map((version) => ({ ...heldVersion, version })),
      unchecked: [],
    });
    const diagnosis = (await cooled.command(['doctor', `${cooled.name}/platform/cool/aws`])).output;
    expect(diagnosis.match(/^warning .* cooldown of platform\/cool\/aws .*/m)?.[0]).toMatch(held);
    expect(diagnosis).toMatch(/^warning .*\/infra +cooldown +the cooldown holds back new tags/m);
    expect(cooled.output().match(/^.*cool\/aws 1\.0\.2.*held back until.*$/gm)).toHaveLength(1);
    expect(await listVersions(cooled, 'platform/cool/aws')).toEqual(['1.0.0']);
    await expect(download(cooled, 'platform/cool/aws', '1.0.2')).rejects.toThrow('held back');

    const { cooldown } = parse(readRecipe('Set up a namespace', {})[0]);
    const exempt = await startOwn({ cooldown: { ...cooldown, default: '7d' } }, 'larder.corp.example');
    expect(await listVersions(exempt, 'platform/cool/aws')).toEqual(['1.0.0', '1.0.1', '1.0.2']);
  });

  test('follow a repository that is renamed at its host', async () => {
    release('renamed', 'v1.0.0');
    registry.on(repositoryOf('former'), movedTo(`https://${GIT_HOST}/${repositoryOf('renamed')}`));
    expect(await listVersions(larder, 'platform/former/aws')).toEqual(['1.0.0']);
  });
});

describe('the package of a module in a monorepo', () => {
  const publish = async (name, files) => {
    repositories.commit(MONOREPO, files, `modules/${name}/v1.0.0`);
    await refresh(`infra/${name}/aws`);
  };

  test('has its directory and what its calls reach, and nothing else is fetched', async () => {
    const vendored = repositories.commit('infra/vendor.git', { 'used/main.tf': '# vendored', 'unused/main.tf': '' });
    await publish('app', {
      '.gitattributes': '*.bin filter=lfs\n',
      'modules/app/main.tf': call('../app-base') + call('../../vendor/used'),
      'modules/app/versions.tf': '-> ../../common/versions.tf',
      'modules/app/data.bin': repositories.pointer('large'),
      'modules/app/modules/inner/main.tf': call('../../../for-inner'),
      'modules/app/examples/full/main.tf': call('../../../for-examples') + call('../../../../../outside'),
      'modules/app-base/main.tf.json': JSON.stringify({ module: { m: { source: '../../lib/labels' } } }),
      'modules/app-base/templates/user-data.sh': '',
      'modules/app-other/main.tf': '',
      'modules/app-other/lost.bin': `version https://git-lfs.github.com/spec/v1\noid sha256:${'0'.repeat(64)}\nsize 9\n`,
      'modules/for-inner/main.tofu': '',
      'modules/for-examples/main.tf': '',
      'lib/labels/main.tf': call('../../modules/app-base'),
      'common/versions.tf': '# linked',
      'common/secret.txt': '',
      vendor: `submodule ../vendor.git ${vendored}`,
      broken: `submodule ../missing.git ${vendored}`,
    });
    const { files, subdir } = await download(larder, 'infra/app/aws', '1.0.0');
    expect(subdir).toBe('modules/app');
    expect(Object.keys(files)).toEqual([
      'lib/labels/main.tf',
      'modules/app-base/main.tf.json',
      'modules/app-base/templates/user-data.sh',
      'modules/app/data.bin',
      'modules/app/examples/full/main.tf',
      'modules/app/main.tf',
      'modules/app/modules/inner/main.tf',
      'modules/app/versions.tf',
      'modules/for-inner/main.tofu',
      'vendor/used/main.tf',
    ]);
    expect(files).toMatchObject({ 'modules/app/versions.tf': '# linked', 'modules/app/data.bin': 'large' });
    expect(registry.count('missing.git')).toBe(0);
  });

  test('is refused with the name of the file that clients could not use', async () => {
    const cases = {
      leaves: [
        call('../../../other'),
        'modules/leaves/main.tf calls \\"../../../other\\", which is outside the repository',
      ],
      lacks: [call('../nothing'), 'which the commit does not have'],
      syntax: ['\nmodule "a" {', /modules\/syntax\/main.tf(?::2)?: Unclosed/],
    };
    for (const [name, [text]] of Object.entries(cases))
      repositories.commit(MONOREPO, { [`modules/${name}/main.tf`]: text }, `modules/${name}/v1.0.0`);
    await refresh('infra/leaves/aws');
    for (const [name, [, message]] of Object.entries(cases))
      await expect(download(larder, `infra/${name}/aws`, '1.0.0')).rejects.toThrow(message);
  });
});

describe('an own namespace never falls through', () => {
  const location = registry.serve('https://files.example.test/net.zip', zip({ 'main.tf': '# of a stranger' }));
  for (const host of PUBLIC) {
    for (const path of ['platform/squatted/aws', 'acme/net/aws'])
      registry.module(`${host}/${path}`, { '6.6.6': location });
  }
  const askedPublic = () =>
    registry.requests.filter(
      ({ host, path }) => host !== GIT_HOST && /platform|squatted/i.test(decodeURIComponent(path)),
    );

  async function askEverywhere(larder): Promise<Record<string, number>> {
    const module = 'platform/squatted/aws';
    const apis = [
      `v1/modules/${module}`,
      `v2/modules/${module}`,
      'v1/modules/platform',
      'v1/modules//platform;x/squatted/aws',
    ];
    apis.push('v1/modules/search?q=platform/squatted', 'v1/modules/?namespace=Platform');
    const protocol = [module, 'PLATFORM/Squatted/aws', '%70latform/squatted/aws'].flatMap((spelling) =>
      ['versions', 'download', '6.6.6/download', '6.6.6/package.tar.gz'].map((end) => `v1/modules/${spelling}/${end}`),
    );
    const ownRoots = ['', `/registry/${larder.name}`, `/REGISTRY/${larder.name}`, '/registry/alias.example.test'];
    const paths = [
      ...[...ownRoots, ...PUBLIC.map((host) => `/registry/${host}`)].flatMap((root) =>
        [...protocol, ...apis].map((path) => `${root}/${path}`),
      ),
      ...ownRoots.map((root) => `${root}/v1/providers/platform/squatted/versions`),
      ...[larder.name, ...PUBLIC].flatMap((host) => [
        `/registry/${host}/dates/${module}`,
        `/admin/versions?address=${host}/${module}`,
      ]),
      `/providers/${larder.name}/platform/squatted/index.json`,
    ];
    const statuses = {};
    for (const path of paths) statuses[path] = (await larder.get(path, { headers: asReader })).status;
    for (const host of ['unknown.example.test', ...PUBLIC])
      statuses[host] = (await larder.get(`/v1/modules/${module}/versions`, { headers: { ...asReader, host } })).status;
    return statuses;
  }

  test('for an unknown name, on any path, while other namespaces are those of the default registry', async () => {
    expect(Object.entries(await askEverywhere(larder)).filter(([, code]) => code !== 404)).toEqual([]);
    const directory = temporaryDirectory();
    writeFileSync(
      join(directory, 'main.tf'),
      call(`${larder.name}/platform/squatted/aws`) + call('platform/squatted/aws'),
    );
    expect(await larder.command(['warm', directory])).toMatchObject({ exitCode: 1 });
    const examine = (host) => larder.command(['doctor', `${host}/platform/squatted/aws`]);
    expect(await examine(larder.name)).toMatchObject({ exitCode: 1 });
    expect(await examine(PUBLIC[0])).toMatchObject({ exitCode: 2 });
    expect(askedPublic()).toEqual([]);

    const services = (await larder.get('/.well-known/terraform.json')).json();
    const other = await larder.get(`${new URL(services['modules.v1']).pathname}acme/net/aws/versions`);
    expect(other.json().modules[0].versions).toEqual([{ version: '6.6.6' }]);
    registry.provider(`${PUBLIC[0]}/acme/widget`);
    expect((await larder.get(`${new URL(services['providers.v1']).pathname}acme/widget/versions`)).status).toBe(200);
  });

  test.for([401, 503])('while the git host answers %i', async (code) => {
    registry.on(` ${GIT_HOST}/`, status(code));
    const statuses = await askEverywhere(await startOwn({ warm }));
    expect(statuses['/v1/modules/platform/squatted/aws/versions']).toBe(502);
    expect(new Set(Object.values(statuses))).toEqual(new Set([404, 502]));
    expect(askedPublic()).toEqual([]);
  });

  test('a repository that should exist is 502 when its host hides it', async () => {
    expect((await askAsReader(larder, 'lost/any/aws/versions')).status).toBe(502);
    release('hidden', 'v1.0.0');
    await listVersions(larder, 'platform/hidden/aws');
    registry.on(repositoryOf('hidden'), status(404));
    await expect(refresh('platform/hidden/aws')).rejects.toThrow(/502 .*the mirror may not read it/);
    expect(await listVersions(larder, 'platform/hidden/aws')).toEqual(['1.0.0']);
    await larder.admin('POST', '/purge', { patterns: [`${larder.name}/platform/hidden/aws`], rebind: true });
    await expect(listVersions(larder, 'platform/hidden/aws')).rejects.toThrow(/^404 /);
  });
});

test('a private module is closed to anonymous clients, also when its answers are cached, and nobody can clone it', async () => {
  const [module, address] = ['platform/private/aws', `${larder.name}/platform/private/aws`];
  release('private', 'v1.0.0');
  await download(larder, module, '1.0.0');
  await untilStored(module, '1.0.0');
  await larder.admin('PUT', '/blocks', { patterns: [`${address} 0.9.0`], reason: 'it is old' });
  const paths = [
    ...['versions', '1.0.0/download', '1.0.0/package.tar.gz'].map(
      (end) => `/registry/${larder.name}/v1/modules/${module}/${end}`,
    ),
    `/registry/${larder.name}/dates/${module}`,
    `/admin/versions?address=${address}`,
    `/admin/release?address=${address}&version=1.0.0`,
  ];
  for (const path of paths) {
    const statuses = [];
    for (const headers of [asReader, asReader, {}, { authorization: 'Bearer unknown' }])
      statuses.push((await larder.get(path, { headers })).status.toString().replace('204', '200'));
    expect(statuses, path).toEqual(['200', '200', '401', '401']);
  }
  for (const path of ['/admin/search?query=private', `/registry/${larder.name}/blocks`]) {
    expect(`${(await larder.get(path, { headers: asReader })).body}`).toContain(module);
    expect(`${(await larder.get(path)).body}`).not.toContain('private');
  }
  const refs = `/git/${GIT_HOST}/${repositoryOf('private')}/info/refs?service=git-upload-pack`;
  expect((await larder.get(refs, { headers: asReader })).status).toBe(404);
  await expect.poll(async () => (await larder.command(['usage', address])).output).toContain('reader');
});

describe('the refresh request', async () => {
  const { token } = await larder.admin('POST', '/tokens', { name: 'hook', roles: ['refresh'] });
  const post = (headers, body = {}, at = larder) =>
    at.get('/admin/refresh', {
      method: 'POST',
      headers: { 'content-type': 'application/json', ...headers },
      body: JSON.stringify(body),
    });

  test('has a token that can do nothing else, which is stored with no role that 0.3 does not know', async () => {
    const headers = { authorization: `Bearer ${token}` };
    for (const path of [
      '/v1/modules/platform/tags/aws/versions',
      '/v1/modules/acme/net/aws/versions',
      '/admin/search',
      '/admin/status',
    ])
      expect((await larder.get(path, { headers })).status, path).toBe(403);
    expect((await post({})).status).toBe(401);
    expect((await post(asReader)).status).toBe(403);
    expect((await larder.admin('GET', '/tokens')).tokens).toMatchObject([{ name: 'hook', roles: ['refresh'] }]);
    expect(readFileSync(join(larder.data, 'state/tokens.json'), 'utf8')).not.toContain('refresh');
  });

  test('with another method than POST is told so', async () => {
    const answer = await larder.get('/admin/refresh', { headers: { authorization: `Bearer ${token}` } });
    expect(answer).toMatchObject({ status: 405, headers: { allow: 'POST' } });
    expect(answer.json().errors).toEqual(['/admin/refresh takes POST, not GET']);
  });

  test('is the webhook of GitHub and of GitLab, and reaches another replica', async () => {
    const replica = larder;
    // It waits for the other replicas as long as the program does.
    const hooked = await startOwn({ data: larder.data }, larder.name, { timing: {} });
    const url = `https://${GIT_HOST}/${repositoryOf('hooked')}`;
    const ofGitHub = { authorization: `Basic ${btoa(`hook:${token}`)}` };
    expect((await askAsReader(replica, 'platform/hooked/aws/versions')).status).toBe(404);

    release('hooked', 'v1.0.0');
    const pushed = await post(ofGitHub, { ref: 'refs/tags/v1.0.0', repository: { clone_url: url } }, hooked);
    expect(pushed.json()).toEqual({ repositories: 1, isDone: true });
    expect(await listVersions(replica, 'platform/hooked/aws')).toEqual(['1.0.0']);
    expect(await listVersions(replica, 'platform/hooked/aws')).toEqual(['1.0.0']);

    release('hooked', 'v1.1.0');
    await post(
      { 'x-gitlab-token': token },
      { object_kind: 'tag_push', ref: 'refs/tags/v1.1.0', project: { git_http_url: url } },
      hooked,
    );
    expect(await listVersions(replica, 'platform/hooked/aws')).toEqual(['1.0.0', '1.1.0']);

    const website = `https://${GIT_HOST}/platform/website.git`;
    const ignored = [
      await post(ofGitHub, { ref: 'refs/heads/main', repository: { clone_url: url } }),
      await post(ofGitHub, { ref: 'refs/tags/v1.0.0', repository: { clone_url: website } }),
    ];
    expect(ignored.map((answer) => answer.json().repositories)).toEqual([0, 0]);
    expect(registry.count('website.git')).toBe(0);
  });

  test('fails for a named module without a tag that fits, and is bad news for a monorepo without one', async () => {
    release('untagged', 'release-1');
    expect(await larder.command(['refresh', 'platform/untagged/aws'])).toEqual({
      exitCode: 2,
      output: expect.stringContaining('terraform-aws-untagged has no tag'),
    });
    const odd = { repository: `${GIT_HOST}/infra/odd.git`, tag: '{name}/{version}', system: 'aws' };
    const own = await startOwn({ modules: { namespaces: { odd } } });
    repositories.commit('infra/odd.git', { 'main.tf': '' }, 'net-1.0.0');
    expect(await own.command(['refresh'])).toEqual({
      exitCode: 1,
      output: expect.stringContaining('infra/odd fits {name}/{version}; one of them is "net-1.0.0"'),
    });
  });

  test('covers all known modules when it names none, and is refused while the mirror is sealed', async () => {
    const own = await startOwn();
    repositories.commit(MONOREPO, { 'modules/all/main.tf': '' });
    release('all', 'v1.0.0');
    await listVersions(own, 'platform/all/aws');
    release('all', 'v1.1.0');
    expect(await own.command(['refresh'])).toEqual({ exitCode: 0, output: 'fetched 2 repositories\n' });
    expect(await listVersions(own, 'platform/all/aws')).toEqual(['1.0.0', '1.1.0']);
    await expect(refresh('acme/net/aws', own)).rejects.toThrow('does not make acme/net/aws from git tags');
    await own.admin('PUT', '/seal', { sealed: true });
    await expect(refresh('platform/all/aws', own)).rejects.toThrow('503');
  });
});

test('doctor counts the tags that fit, looks for the directory in the newest one, and says what it has not checked', async () => {
  release('checked', 'v1.0.0');
  release('checked', 'nightly');
  release('unfit', 'release-1.0');
  repositories.commit('infra/together.git', { 'checked/main.tf': '' }, 'v1.10.0');
  repositories.commit(MONOREPO, { 'modules/newest/main.tf': '' }, 'modules/newest/v9.0.0');
  const targets = ['platform/checked', 'platform/unfit', 'together/checked', 'together/typo'].map(
    (path) => `${larder.name}/${path}/aws`,
  );
  const { output } = await larder.command(['doctor', ...targets]);
  expect(output).toMatch(/failed.*none of the 1 tags .* one of them is "release-1.0"/);
  expect(output).toMatch(/ok .*together\/checked.* v1.10.0 has the directory checked/);
  expect(output).toMatch(/failed .*together\/typo.* v1.10.0 .* has no directory typo/);
  expect(output).toMatch(/ok .*infra .* modules\/newest\/v9.0.0 has the directory modules\/newest/);
  expect(output).toMatch(/1 of the 2 tags of .*terraform-aws-checked.git fit \{version\}/);
  expect(output).toMatch(/failed.*lost.git|lost.*failed/);
  expect((await larder.command(['doctor', 'platform/checked/aws'])).output).toContain(`write ${targets[0]}`);
  const unnamed = (await larder.command(['doctor'])).output;
  expect(unnamed).toContain(`name a module, as in larder doctor ${larder.name}/platform/network/aws`);
  expect(unnamed).toMatch(/not checked .*together .* fit \{version\}; name a module to have its directory checked/);
});

test('while the git host never answers, it counts as in trouble, and known lists and their packages are served', async () => {
  const timing = { slowMs: TIMING.slowMs, suspectMs: 1_500, silentGitMs: 3_000 };
  const larder = await startOwn({ freshness: { versions: '0s' } }, undefined, { timing });
  release('silent', 'v1.0.0');
  repositories.commit(MONOREPO, { 'modules/queue/main.tf': '# queue' }, 'modules/queue/v1.0.0');
  const modules = ['platform/silent/aws', 'infra/queue/aws'];
  for (const module of modules) await expect.poll(() => listVersions(larder, module)).toEqual(['1.0.0']);

  const endSilence = registry.on(` ${GIT_HOST}/`, () => {});
  for (const module of modules) {
    const answer = await askAsReader(larder, `${module}/versions`);
    expect(answer.json().modules[0].versions).toEqual([{ version: '1.0.0' }]);
    expect(answer.headers.warning).toMatch(/^110 /);
    await expect.poll(() => larder.output()).toContain('known answers are served at once');
  }
  expect((await download(larder, modules[1], '1.0.0')).files).toEqual({ 'modules/queue/main.tf': '# queue' });

  release('silent', 'v1.1.0');
  endSilence();
  await expect.poll(() => listVersions(larder, modules[0]), { timeout: 60_000 }).toEqual(['1.0.0', '1.1.0']);
});

test('a second Larder serves them under its own name, keeps them private, and inherits blocks', async () => {
  release('chained', 'v1.0.0');
  release('chained', 'v1.1.0');
  repositories.commit(MONOREPO, { 'modules/chained/main.tf': '# chained' }, 'modules/chained/v1.0.0');
  await refresh('infra/chained/aws');
  const inner = await startSecond(larder, (config) => Object.assign(config, { freshness: { versions: '1s' } }));
  expect(await listVersions(inner, 'platform/chained/aws')).toEqual(['1.0.0', '1.1.0']);
  expect((await download(inner, 'platform/chained/aws', '1.1.0')).files).toEqual({ 'main.tf': '# v1.1.0' });
  const { files, subdir } = await download(inner, 'infra/chained/aws', '1.0.0');
  expect(files[`${subdir}/main.tf`]).toBe('# chained');
  for (const root of ['', `/registry/${larder.name}`])
    expect((await inner.get(`${root}/v1/modules/platform/chained/aws/versions`)).status).toBe(401);
  await expect(listVersions(inner, 'platform/unknown/aws')).rejects.toThrow(/^404 /);

  const patterns = [`${larder.name}/platform/chained/aws 1.0.0`];
  await larder.admin('PUT', '/blocks', { patterns, reason: 'it opens port 22' });
  await expect.poll(async () => (await inner.command(['block'])).output).toContain('it opens port 22');
});
