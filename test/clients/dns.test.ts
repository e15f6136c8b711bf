import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { build } from 'esbuild';
import { expect } from 'vitest';
import { start, temporaryDirectory, testWith } from '../support/resources.ts';

const NAMESPACES = ['--map-root-user', '--mount', '--net'];
const test = testWith('ip');

test('while DNS is silent for outside names, inside hosts are reached as before', async ({ skip }) => {
  skip(spawnSync('unshare', [...NAMESPACES, 'true']).status !== 0, 'this user may not create namespaces');
  const directory = temporaryDirectory();
  const files = {
    // A silent name outlasts the test.
    'resolv.conf': 'nameserver 127.0.0.1\nsearch corp.test\noptions timeout:30 attempts:5\n',
    hosts: '127.0.0.1 listed.example.test\n',
    'nsswitch.conf': 'hosts: files dns\n',
  };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
  await build({
    entryPoints: [join(import.meta.dirname, '../support/silent-dns.ts')],
    outfile: join(directory, 'program.mjs'),
    bundle: true,
    platform: 'node',
    format: 'esm',
    banner: { js: "import { createRequire } from 'node:module'; const require = createRequire(import.meta.url);" },
  });
  const mounts = Object.keys(files).map((name) => `mount --bind ${name} /etc/${name}`);
  const script = ['ip link set lo up', ...mounts, 'exec "$0" program.mjs'].join('\n');
  const { exited, output } = start('unshare', [...NAMESPACES, 'sh', '-ec', script, process.execPath], {
    cwd: directory,
  });
  await exited;

  const inside = {
    byDns: 'connected',
    bySearchDomain: 'connected',
    byHostsFile: 'connected',
    unknown: expect.stringContaining('DNS does not know the name (ENOTFOUND)'),
    guarded: 'registry.corp.test is at the private address 127.0.0.1',
  };
  expect(output()).toMatch(/^\{/);
  expect(JSON.parse(output())).toEqual({
    before: inside,
    during: inside,
    withNodeAlone: 'waits',
    withBothPlacesTaken: inside,
  });
});
