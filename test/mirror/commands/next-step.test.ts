/** A command that succeeds says what it knows will fail next, and its figures are true. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startInProcess } from '../../support/in-process.ts';
import { startCompanyGit } from '../../support/own-modules.ts';
import { atEnd, temporaryDirectory } from '../../support/resources.ts';
import { end, warm } from '../../support/warm.ts';

const { registry, startOwn } = await startCompanyGit(startInProcess);
const larder = await startOwn({
  upstreams: { hosts: { 'registry.example.test': { exclude: ['acme/excluded'] } } },
  warm: { platforms: ['linux_amd64'] },
});
const demo = registry.provider('acme/demo', { platforms: ['linux_amd64', 'darwin_arm64'] });

async function succeed(...args: string[]): Promise<string> {
  const { exitCode, output } = await larder.command(args);
  expect(exitCode, output).toBe(0);
  return output;
}

test('status counts a name at both public registries once, as the search does, and shows a small size', async () => {
  const others = ['opentofu.org', 'example.test'].map((host) => registry.provider(`registry.${host}/acme/demo`));
  await warm(larder, { providers: [demo, ...others].map(String) });
  expect(await succeed('status')).toMatch(/^stored +2 providers, .*, [1-9]\d* kB$/m);
  expect((await larder.admin('GET', '/search?kind=provider&catalog=true')).total).toBe(2);
  expect((await larder.admin('GET', '/status')).stored).toMatchObject({ providers: 3, names: { providers: 2 } });
});

test('allow leaves out the hosts that do not mirror an address, unless it names only those', async () => {
  expect(await succeed('allow', '*/acme/demo 1.0.0')).not.toContain('not mirrored');
  const named = await larder.command(['allow', 'registry.example.test/acme/excluded 1.0.0']);
  expect(named).toEqual({ exitCode: 1, output: expect.stringContaining('not mirrored here') });
});

test('lock does not call a file complete while the h1: of a named platform is unknown', async () => {
  const file = join(temporaryDirectory(), '.terraform.lock.hcl');
  writeFileSync(file, `provider "${demo}" {\n  version = "1.0.0"\n}\n`);
  const lock = (...flags: string[]) => succeed('lock', file, '--platform', 'darwin_arm64', ...flags);
  expect(await lock()).toMatch(/darwin_arm64 was not checked; use --fetch\n.*added the hashes that the mirror knows/);
  expect(await lock()).toMatch(/use --fetch\n.*it has the hashes that the mirror knows/);
  expect(await lock('--fetch')).toBe(`${file}: added the missing hashes\n`);
  expect(await lock()).toBe(`${file}: no hashes are missing\n`);
});

test('unblock names the other blocks that still refuse its releases', async () => {
  const patterns = ['*/bad/widget 1.5.0', '*/bad/widget < 2.0', '*/bad/widget >= 2.0', '*/bad/other', '*/bad/*'];
  await larder.admin('PUT', '/blocks', { patterns, reason: 'broken' });
  const output = await succeed('unblock', patterns[0]);
  expect(output.match(/(?<=still refused if they match the block ).*/g)).toEqual([patterns[1], patterns[4]]);
  expect(await succeed('unblock', '*/bad/other')).toContain('match the block */bad/*');
});

test.for([
  [['--address', 'registry.terraform.oi/acme/*'], /matches no host that is mirrored here/],
  [['--publish'], /cannot publish anything until providers\.namespaces/],
  [['--admin', '--address', '*/acme/*'], /addresses do not limit/],
  [['--refresh', '--address', '*/platform/*'], /expires on [^\n]*\n$/],
] as const)('create-token %j says whether the token will work as requested', async ([flags, expected]) => {
  expect(await succeed('create-token', 'bot', ...flags)).toMatch(expected);
});

test('seal names the warm job that it cuts short', async () => {
  atEnd(() => larder.admin('PUT', '/seal', { sealed: false }));
  let release = () => {};
  const held = new Promise<void>((resolve) => {
    release = resolve;
  });
  registry.on('acme/late', (_req, _res, next) => held.then(() => next()));
  const { job } = await larder.admin('POST', '/warm', { providers: [`${registry.provider('acme/late')}`] });
  expect(await succeed('seal')).toContain(`can start no further download; see larder jobs ${job}`);
  release();
  expect(await end(larder, job)).toMatchObject({ outcome: 'failed' });
  expect(await succeed('seal')).not.toContain('still running');
});

test('warm --detach says that a sealed mirror will fetch nothing', async () => {
  atEnd(() => larder.admin('PUT', '/seal', { sealed: false }));
  await succeed('seal');
  expect(await succeed('warm', '--provider', 'acme/new', '--detach')).toMatch(/^\d+-\w+\nlarder: the mirror is sealed/);
});

test('allow does not call a version offered that a sealed mirror lacks', async () => {
  atEnd(() => larder.admin('PUT', '/seal', { sealed: false }));
  const provider = registry.provider('acme/pair', { versions: ['1.0.0', '1.1.0'] });
  await warm(larder, { providers: [`${provider} 1.0.0`] });
  await succeed('seal');
  expect(await larder.command(['allow', `${provider} 1.1.0`])).toMatchObject({ exitCode: 1 });
});
