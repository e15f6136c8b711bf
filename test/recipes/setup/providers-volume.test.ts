// Whatever is wrong with the volume of the provider cache, the job goes on.
import { execFileSync } from 'node:child_process';
import { chmodSync, mkdirSync, readdirSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, describe, expect, type TestContext } from 'vitest';
import { atEnd, temporaryDirectory, testWith } from '../../support/resources.ts';
import { CLIS, createRunner, publish, REGISTRY_OF, rootOf, succeeds } from './providers-world.ts';
import { startMirror, TOKEN, takeLeaks, WITH_TOKENS } from './world.ts';

const test = testWith('terraform', 'tofu', 'curl');
const larder = await startMirror({ access: WITH_TOKENS });
afterEach(() => expect(takeLeaks()).toEqual([]));

function mountVolume(options: string, skip: TestContext['skip']) {
  const path = temporaryDirectory();
  const mount = (more: string) => execFileSync('mount', ['-t', 'tmpfs', '-o', more, 'tmpfs', path]);
  try {
    mount(options);
  } catch {
    skip('this user may not mount a small disk');
  }
  atEnd(() => execFileSync('umount', ['--lazy', path]));
  return {
    path,
    store: join(path, `larder-user-${process.getuid?.()}`),
    remount: (more: string) => mount(`remount,${more}`),
    fill: () => expect(() => writeFileSync(join(path, 'ballast'), Buffer.alloc(20_000_000))).toThrow(/ENOSPC/),
  };
}

describe.for(CLIS)('%s', (cli) => {
  /** Returns a runner with the root modules a and b, each of which has a provider of 2 MB. */
  async function createJobs(name: string, cache: string) {
    const roots = ['a', 'b'].map((at) =>
      rootOf(publish(`${REGISTRY_OF[cli]}/acme/${name}-${at}`, { size: 2_000_000 }), { at }),
    );
    const variables = { LARDER_TOKEN: TOKEN, LARDER_PROVIDER_CACHE: cache };
    return createRunner(larder, Object.assign({}, ...(await Promise.all(roots))), variables);
  }
  const plan = (root: string) => `(cd ${root}; ${cli} init; ${cli} plan)\n`;

  test.for(['full', 'read-only'])('a %s volume serves what it has, and a block holds', async (fault, { skip }) => {
    const volume = mountVolume('size=10m', skip);
    const runner = await createJobs(fault, volume.path);
    await runner.jobWithoutWrappers('--providers a', 'rm -r a/.terraform');
    if (fault === 'full') volume.fill();
    else volume.remount('ro');
    expect(await runner.job('--providers .', plan('a') + plan('b'))).toEqual(
      succeeds(
        /previously-installed.*No changes.*-b_1.* is left to init: .*full or read-only.*Installing.*No changes/s,
      ),
    );
    await larder.admin('PUT', '/blocks', { patterns: [`${REGISTRY_OF[cli]}/acme/${fault}-a`], reason: 'it leaks' });
    expect(await runner.job('--providers a', plan('a'))).toEqual({
      exitCode: 1,
      output: expect.stringMatching(/it leaks.*Error/s),
    });
  });

  test('a volume that fills before the size limit loses the provider that is not in use', async ({ skip }) => {
    const volume = mountVolume('size=5m', skip);
    const runner = await createJobs('evicted', volume.path);
    await runner.jobWithoutWrappers('--providers a');
    const [old] = readdirSync(volume.store);
    utimesSync(join(volume.store, old, 'used'), 0, 0);
    const job = await runner.job('--providers b', plan('b'));
    expect(job).toEqual(succeeds(/unpacked.*previously-installed.*No changes/s));
    expect(job.output).not.toContain('left to init');
    expect(readdirSync(volume.store)).toEqual([expect.not.stringContaining(old)]);
  });

  test.for(['noexec', 'ro'])('an empty volume with %s leaves the providers to init', async (option, { skip }) => {
    const runner = await createJobs(option, mountVolume(option, skip).path);
    expect(await runner.job('--providers a', plan('a'))).toEqual(
      succeeds(/left to init: .*(noexec|Read-only).*Installing.*No changes/s),
    );
  });
});

test('a second user gets a part of a cache that the first has created', async ({ skip }) => {
  if (process.getuid?.() !== 0) skip('only root can be another user');
  const runner = await createRunner(larder, await rootOf(publish('registry.opentofu.org/acme/users')));
  const variables = { LARDER_TOKEN: TOKEN, LARDER_PROVIDER_CACHE: join(runner.root, 'new/cache') };
  await runner.jobWithoutWrappers('--providers .', 'rm -r .terraform', variables);
  mkdirSync(join(runner.root, 'other'));
  for (const path of [runner.root, runner.project, join(runner.root, 'other')]) chmodSync(path, 0o777);
  const script = `cp "$SETUP" ../other/setup.sh; export HOME=$PWD/../other TMPDIR=$PWD/../other; unset SSL_CERT_FILE
    setpriv --reuid 65534 --regid 65534 --clear-groups sh ../other/setup.sh --no-check --providers . >/dev/null`;
  expect(await runner.run(script, variables)).toEqual(succeeds(/unpacked.*linked from .*: 1\n/s));
  expect(statSync(join(variables.LARDER_PROVIDER_CACHE, 'larder-user-65534')).mode & 0o777).toBe(0o700);
});
