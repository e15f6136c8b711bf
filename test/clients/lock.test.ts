import { expect } from 'vitest';
import { startLarder } from '../support/larder.ts';
import { startRegistry } from '../support/registry.ts';
import { testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';

const test = testWith('terraform');

const path = '.terraform.lock.hcl';

test('a lock file of one platform is completed for three, and the client accepts it as it is', async () => {
  const registry = await startRegistry();
  const larder = await startLarder({ registry });
  const providers = [registry.provider('hashicorp/one'), registry.provider('hashicorp/two')];
  const { lock, exitCode } = await init({ door: 'mirror', larder, providers });
  expect(exitCode).toBe(0);
  const platforms = ['linux_amd64', 'linux_arm64', 'darwin_arm64'];
  const { text, problems } = await larder.admin('POST', '/lock', { files: [{ path, text: lock }], platforms });
  expect(problems).toEqual([]);
  const added = platforms.flatMap((platform) =>
    providers.map((provider) => `    "zh:${provider.archive('1.0.0', platform).sha256}",`),
  );
  const lines: string[] = text.split('\n');
  expect(lines.filter((line) => !lock.split('\n').includes(line)).sort()).toEqual(added.sort());
  expect(lines.filter((line) => !added.includes(line)).join('\n')).toBe(lock);

  for (const door of ['host', 'mirror'] as const) {
    const again = await init({ door, larder, providers, lock: text, args: ['-lockfile=readonly'] });
    expect(again, again.output).toMatchObject({ exitCode: 0, lock: text });
  }
  const request = { files: [{ path, text }], platforms: [...platforms, 'plan9_mips'] };
  const message = `${providers[0]} 1.0.0 does not exist for plan9_mips`;
  expect(await larder.admin('POST', '/lock', request)).toMatchObject({
    text,
    problems: expect.arrayContaining([{ file: path, line: expect.any(Number), message }]),
  });
});
