/** OpenTofu before 1.12 gets no `h1:` from the network mirror. That must change no lock file and weaken no check. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { startLarder } from '../support/larder.ts';
import { startRegistry } from '../support/registry.ts';
import { testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';

const test = testWith('tofu');
const registry = await startRegistry();
const larder = await startLarder({ registry });
const platforms = ['linux_amd64', 'linux_arm64', 'darwin_amd64', 'darwin_arm64'];
const provider = registry.provider('registry.opentofu.org/acme/demo', { platforms });
for (const platform of platforms)
  await larder.get(`/providers/${provider}/${provider.archive('1.0.0', platform).name}`);
await larder.stored(platforms.length);

/** With this variable, the same program gets the document that all other clients get. */
const AS_ANOTHER_CLIENT = { OPENTOFU_USER_AGENT: 'another client' };
const run = (options = {}) => init({ cli: 'tofu', door: 'mirror', larder, providers: [provider], ...options });
const direct = await init({ door: 'direct', registry, providers: [provider] });
const FOR_PLATFORMS = platforms.map((platform) => `-platform=${platform}`);

test.for([
  ['init without a lock file', {}],
  ['init with a whole lock file', { lock: direct.lock }],
  ['init with only h1: in the lock file', { lock: direct.lock.replaceAll(/ *"zh:.*\n/g, '') }],
  ['init with only zh: in the lock file', { lock: direct.lock.replaceAll(/ *"h1:.*\n/g, '') }],
  ['providers lock', { command: ['providers', 'lock', `-net-mirror=${larder.url}/providers/`, ...FOR_PLATFORMS] }],
] as const)('%s writes the same lock file with and without a listed h1:', async ([_name, options]) => {
  const [without, listed] = await Promise.all([run(options), run({ ...options, env: AS_ANOTHER_CLIENT })]);
  expect([without.exitCode, listed.exitCode], without.output + listed.output).toEqual([0, 0]);
  expect(without.lock).toContain('"h1:');
  expect(without.lock).toBe(listed.lock);
});

test('a lock file with a wrong h1: still stops init', async () => {
  const lock = direct.lock.replaceAll(/ *"zh:.*\n/g, '').replace(/h1:[^"]*/, `h1:${'A'.repeat(43)}=`);
  expect(await run({ lock })).toMatchObject({ exitCode: 1, output: expect.stringContaining('checksums') });
});

test('providers mirror still writes the h1: into its copy', async () => {
  const { exitCode, output, directory } = await run({ door: 'host', command: ['providers', 'mirror', 'copy'] });
  expect(exitCode, output).toBe(0);
  expect(readFileSync(join(directory, `copy/${provider}/1.0.0.json`), 'utf8')).toContain(
    /h1:[^"]*/.exec(direct.lock)?.[0],
  );
});
