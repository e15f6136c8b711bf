import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { GitRepositories } from '../support/git-host.ts';
import { type Larder, startLarder } from '../support/larder.ts';
import { startRegistry } from '../support/registry.ts';
import { atEnd, temporaryDirectory, testWith } from '../support/resources.ts';
import { startS3 } from '../support/s3.ts';
import { init } from '../support/terraform.ts';

const ca = join(inject('identity'), 'ca.pem');
const registry = await startRegistry();
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on(' github.com/', repositories.serve);
const config = { git: { 'github.com': { ca } }, freshness: { versions: '0s' } };

const atHost = (name: string, ...args: string[]) =>
  execFileSync('git', args, { cwd: join(repositories.root, `acme/${name}.git`), stdio: 'pipe' });
const listRefs = async (larder: Larder, name: string) =>
  `${(await larder.get(`/git/github.com/acme/${name}/info/refs?service=git-upload-pack`)).body}`;
const seal = (larder: Larder) => larder.admin('PUT', '/seal', { sealed: true });
const call = (source: string) => `module "a" {\n  source = "${source}"\n}\n`;
const findGaps = (larder: Larder, source: string) =>
  larder.admin('POST', '/gaps', { client: 'terraform', files: [{ path: 'main.tf', text: call(source) }] });

testWith('git-lfs', 'minio', 'terraform')(
  'a new replica of a sealed bucket has all that a clone needs: links, submodules and Git LFS',
  async () => {
    const s3 = await startS3();
    const access = { anonymous: 'none', tokens: [{ name: 'ci', token: 'client-token' }] };
    const log = { audit: join(temporaryDirectory(), 'audit.log') };
    const options = { registry, config: { git: config.git, access, log, s3: s3.settings }, env: s3.env };
    repositories.commit('acme/called.git', { 'main.tf': '' });
    repositories.commit('acme/leaf.git', { 'a.txt': 'old' });
    atHost('leaf', 'checkout', '--detach');
    const inNoBranch = repositories.commit('acme/leaf.git', { 'a.txt': 'leaf' });
    atHost('leaf', 'checkout', 'main');
    repositories.commit('acme/super.git', {
      '.gitattributes': 'common export-ignore\n*.bin filter=lfs -text\n',
      'common/call.txt': call('github.com/acme/called'),
      'main.tf': '-> common/call.txt',
      'large.bin': repositories.pointer('large'),
      leaf: `submodule ../leaf.git ${inNoBranch}`,
    });
    const first = await startLarder(options);
    const warmed = await first.command(['warm', '--module', 'github.com/acme/super']);
    expect(warmed.exitCode, warmed.output + first.output()).toBe(0);
    await seal(first);
    await first.stop();

    const larder = await startLarder(options);
    const asked = registry.requests.length;
    expect(await findGaps(larder, 'github.com/acme/super')).toMatchObject({ missing: [], problems: [] });
    const directory = temporaryDirectory();
    writeFileSync(join(directory, 'main.tf'), call('github.com/acme/super'));
    writeFileSync(
      join(directory, '.gitconfig'),
      `[url "${larder.url}/git/github.com/"]\ninsteadOf = https://github.com/
      [http "${larder.url}/"]\nextraHeader = Authorization: Bearer client-token\nsslCAInfo = ${ca}\nproxy =
      [filter "lfs"]\nprocess = env -u HTTPS_PROXY git-lfs filter-process\nrequired = true\n`,
    );
    const { exitCode, output } = await init({ door: 'host', larder, directory });
    expect(exitCode, output + larder.output()).toBe(0);
    const read = (path: string) => readFileSync(join(directory, '.terraform/modules/a', path), 'utf8');
    expect(read('large.bin')).toBe('large');
    expect(read('leaf/a.txt')).toBe('leaf');
    expect(registry.requests).toHaveLength(asked);
    await expect.poll(() => readFileSync(log.audit, 'utf8')).toMatch(/"client":"ci".*\/info\/lfs\/objects\/\w{64}/);

    await larder.admin('POST', '/purge', { patterns: ['github.com/acme/leaf'] });
    expect(JSON.stringify(await findGaps(larder, 'github.com/acme/super'))).toMatch(/submodule leaf: .*has no github/);
    expect(existsSync(join(larder.data, 'git/github.com/acme%2Fleaf.git'))).toBe(false);
  },
  120_000,
);

// Only root can give files away.
test.skipIf(process.getuid() !== 0)('a store of another owner is served', async () => {
  const larder = await startLarder({ registry, config });
  const commit = repositories.commit('acme/owned.git', { 'main.tf': '' });
  await listRefs(larder, 'owned');
  execFileSync('chown', ['-R', '12345', larder.data]);
  expect(await listRefs(larder, 'owned')).toContain(commit);
});
