import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { startLarder } from '../support/larder.ts';
import { over, startRegistry } from '../support/registry.ts';
import { temporaryDirectory, testWith } from '../support/resources.ts';

const test = testWith('gpg');

test('commands work with a server and without one, and their exit codes say how it went', {
  timeout: 60_000,
}, async () => {
  const registry = await startRegistry();
  const larder = await startLarder({ registry });
  const directory = temporaryDirectory();
  const provider = registry.provider('hashicorp/wanted', { versions: ['1.0.0', '2.0.0'] });
  const source = `${provider}`;
  const configuration = { terraform: { required_providers: { wanted: { source, version: '< 2' } } } };
  writeFileSync(join(directory, 'main.tf.json'), JSON.stringify(configuration));
  writeFileSync(join(directory, 'notes.txt'), 'not for the mirror');

  const missing = await larder.command([
    'gaps',
    directory,
    '--platform',
    'linux_amd64',
    '--token',
    'wrong',
    '--token=secret-of-operators',
  ]);
  expect(missing).toMatchObject({ exitCode: 1, output: expect.stringContaining(`${provider} < 2`) });
  const [advice = ''] = /larder warm .*/.exec(missing.output) ?? [];
  expect(advice).toBe(`larder warm ${directory} --platform linux_amd64`);
  expect(await larder.command(advice.split(' ').slice(1))).toEqual({
    exitCode: 0,
    output: expect.stringContaining('\n1 stored\n'),
  });
  expect(await larder.command(['gaps', directory, '--platform', 'linux_amd64'])).toEqual({
    exitCode: 0,
    output: expect.stringMatching(/^nothing is missing for linux_amd64 with Terraform and OpenTofu\n/),
  });

  const lockFile = join(directory, '.terraform.lock.hcl');
  writeFileSync(lockFile, `provider "${provider}" {\n  version = "1.0.0"\n}\n`);
  for (const [command, answer] of [
    [['lock', lockFile], /has been completed/],
    [['pin', `${provider} < 2`], /< 2/],
    [['ls', provider.toString()], /^registry\S+wanted 1\.0\.0 +0\.0 MB +used \S+ +pinned +linux_amd64$/m],
    [['verify'], /^1 present$/m],
    [['purge', provider.toString()], /wanted 1\.0\.0 +removed/],
    [['gaps', '--help'], /by\s+default\s+warm.platforms/],
    [['status'], /^sealed +no\nstored +0 providers/],
  ] as const) {
    expect(await larder.command([...command])).toEqual({ exitCode: 0, output: expect.stringMatching(answer) });
  }
  expect(readFileSync(lockFile, 'utf8').match(/zh:/g)).toHaveLength(4);

  await larder.stop();
  const alone = ['warm', '--provider', `${provider} ~> 2.0`, '--platform', 'linux_arm64'];
  expect(await larder.command(alone, '')).toEqual({ exitCode: 0, output: expect.stringContaining('\n1 stored\n') });
  const { exitCode, output } = await larder.command([...alone, '--provider', 'hashicorp/none', '--json'], '');
  expect(exitCode).toBe(1);
  expect(JSON.parse(output).items[0]).toMatchObject({ item: `${provider} 2.0.0 linux_arm64`, state: 'present' });
  expect(await larder.command(['seal'])).toMatchObject({ exitCode: 2, output: expect.stringContaining(larder.url) });
  expect(await larder.command(['seal', '--of'])).toMatchObject({ exitCode: 2 });
  rmSync(larder.data, { recursive: true });
  const lost = { exitCode: 2, output: expect.stringContaining(`there is no store in ${larder.data}`) };
  expect(await larder.command(['seal'], '')).toEqual(lost);
  expect(existsSync(larder.data)).toBe(false);
});

test('a command without a server and a server on the same data do not run the same job', async () => {
  const registry = await startRegistry();
  const larder = await startLarder({ registry });
  const platforms = ['linux_amd64', 'linux_arm64'];
  const provider = registry.provider('hashicorp/alone', { platforms, size: 100_000 });
  registry.on(/alone.*\.zip/, over(3_000));
  const options = platforms.flatMap((platform) => ['--platform', platform]);
  const alone = await larder.command(['warm', '--provider', `${provider}`, ...options], '');
  expect(alone).toEqual({ exitCode: 0, output: expect.stringContaining('\n2 stored\n') });
  expect(registry.count(/alone.*\.zip/)).toBe(2);
  expect(await larder.admin('GET', '/jobs')).toMatchObject([{ state: 'done' }]);
});
