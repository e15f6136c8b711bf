import { chownSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startLarder } from '../support/larder.ts';
import { startRegistry } from '../support/registry.ts';
import { testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';

const registry = await startRegistry();

testWith('terraform')('a sealed mirror lets init install what is stored, and offers nothing else', async () => {
  const larder = await startLarder({ registry });
  const provider = registry.provider('hashicorp/kept', { versions: ['1.0.0', '2.0.0'] });
  for (const file of ['2.0.0.json', provider.archive('1.0.0').name]) await larder.get(`/providers/${provider}/${file}`);
  await larder.stored(1);
  await larder.admin('PUT', '/seal', { sealed: true });
  const asked = registry.requests.length;
  for (const door of ['host', 'mirror'] as const) {
    expect(await init({ door, larder, providers: [provider] })).toMatchObject({ exitCode: 0 });
    const { output } = await init({ door, larder, providers: [`${provider} 2.0.0`] });
    expect(output).toContain('hashicorp/kept: no available releases match the given constraints 2.0.0');
  }
  expect(registry.requests).toHaveLength(asked);
});

test("doctor, when root runs it, does not vouch for what the server's user can read", async ({ skip }) => {
  skip(process.geteuid?.() !== 0, 'it needs root');
  const larder = await startLarder({ registry });
  await larder.stop();
  chownSync(larder.data, 12_345, 12_345);
  writeFileSync(join(larder.data, 'state/seal.json'), '{"sealed":true}');
  expect((await larder.command(['doctor'], '')).output).toMatch(/not checked .* what the server's user can read/);
});
