import { expect } from 'vitest';
import { startLarder } from '../support/larder.ts';
import { startRegistry } from '../support/registry.ts';
import { testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';
import { rewrite } from './differential/case.ts';

testWith('terraform')('the CLI installs from a registry with a port what it could not install by itself', async () => {
  const registry = await startRegistry();
  const larder = await startLarder({ registry });
  const provider = registry.provider(`${registry.host}/acme/demo`, { versions: ['1.0.0', 'latest'] });
  const warn = rewrite((text) => JSON.stringify({ ...JSON.parse(text), warnings: ['moved to acme/new'] }));
  registry.on(`${registry.host}/v1/providers/acme/demo/versions`, warn);
  const { exitCode, output, lock } = await init({ door: 'host', larder, providers: [provider] });
  expect(exitCode, output).toBe(0);
  expect(output).toContain('moved to acme/new');
  expect(lock).toContain(`zh:${provider.archive('1.0.0', 'windows_amd64').sha256}`);
});
