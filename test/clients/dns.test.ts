import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { expect } from 'vitest';
import { MAIN } from '../support/larder.ts';
import { start, temporaryDirectory, testWith } from '../support/resources.ts';

const NAMESPACES = ['--map-root-user', '--mount', '--net', '--pid', '--kill-child'];
const hasNamespaces = spawnSync('unshare', [...NAMESPACES, 'true']).status === 0;
const test = testWith('ip');

/** Runs a program of `support/` in a network that has only loopback, and returns the JSON that it prints. */
async function runWithResolver(program: string, resolvConf: string): Promise<unknown> {
  const directory = temporaryDirectory();
  const files = {
    'resolv.conf': resolvConf,
    hosts: '127.0.0.1 listed.example.test\n',
    'nsswitch.conf': 'hosts: files dns\n',
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  await build({
    entryPoints: [join(import.meta.dirname, '../support', program)],
    outfile: join(directory, 'program.mjs'),
    bundle: true,
    platform: 'node',
    format: 'esm',
    banner: { js: "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);" },
  });
  const mounts = Object.keys(files).map((name) => `mount --bind ${name} /etc/${name}`);
  const script = ['ip link set lo up', ...mounts, '"$0" program.mjs "$1" || true'].join('\n');
  const { exited, output } = start('unshare', [...NAMESPACES, 'sh', '-ec', script, process.execPath, MAIN], {
    cwd: directory,
  });
  await exited;
  expect(output()).toMatch(/^\{/);
  return JSON.parse(output().slice(0, output().lastIndexOf('}') + 1)); // the shell reports that the program has killed itself
}

test('while DNS is silent for outside names, inside hosts are reached as before', async ({ skip }) => {
  skip(!hasNamespaces, 'this user may not create namespaces');
  // A silent name outlasts the test.
  const resolvConf = 'nameserver 127.0.0.1\nsearch corp.test\noptions timeout:30 attempts:5\n';
  const inside = {
    byDns: 'connected',
    bySearchDomain: 'connected',
    byHostsFile: 'connected',
    unknown: expect.stringContaining('DNS does not know the name (ENOTFOUND)'),
    guarded: 'registry.corp.test is at the private address 127.0.0.1',
  };
  expect(await runWithResolver('silent-dns.ts', resolvConf)).toEqual({
    before: inside,
    during: inside,
    withNodeAlone: 'waits',
    withBothPlacesTaken: inside,
  });
});

testWith('ip', 'minio', 'redis-server')(
  'a silent first nameserver fails no connection, and no start',
  { timeout: 120_000 },
  async ({ skip }) => {
    skip(!hasNamespaces, 'this user may not create namespaces');
    expect(await runWithResolver('slow-dns.ts', 'nameserver 127.0.0.2\nnameserver 127.0.0.1\n')).toEqual({
      replica: 'ready',
      replicaWithSilentRedis: 'ready',
      redis: 'connected',
      sentinel: 'connected',
      cluster: 'connected',
      proxy: '127.0.0.1',
      silentLater: ['127.0.0.1', '127.0.0.1', 'silent-later.corp.test is at the private address 127.0.0.1'],
      moved: ['127.0.0.3', '127.0.0.1'],
      removed: ['127.0.0.1', false],
    });
  },
);
