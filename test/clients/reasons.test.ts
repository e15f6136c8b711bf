import { expect } from 'vitest';
import { dayPattern } from '../support/dates.ts';
import { startLarder } from '../support/larder.ts';
import { startRegistry, status } from '../support/registry.ts';
import { testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';

const test = testWith('terraform');

const registry = await startRegistry();
const config = { cooldown: '1d', freshness: { versions: '1ms', packages: '1ms' } };
const larder = await startLarder({ registry, config });

test.for(['host', 'mirror'] as const)('clients show why the mirror cannot answer (%s)', async (door) => {
  registry.on('registry.terraform.io/', status(401));
  const { output } = await init({ door, larder, providers: ['acme/widget'] });
  expect(output.replaceAll(/\s+/g, ' ')).toContain(
    'later: 502 registry.terraform.io answered 401 for /.well-known/terraform.json',
  );
});

test('clients show which versions are held back', async () => {
  const provider = registry.provider('acme/new');
  await larder.get(`/providers/${provider}/index.json`);
  registry.provider('acme/new', { versions: ['1.0.0', '1.1.0', '1.2.0'] });
  const { output } = await init({ door: 'host', larder, providers: [provider] });
  expect(output.replaceAll(/\s+/g, ' ')).toMatch(
    new RegExp(`This mirror does not offer 1.1.0, 1.2.0 \\(new and held back until ${dayPattern(1)}\\)\\.`),
  );
});
