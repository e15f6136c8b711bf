import { expect } from 'vitest';
import { startInProcess } from '../support/in-process.ts';
import { startLarder } from '../support/larder.ts';
import { startRedis } from '../support/redis.ts';
import { startRegistry } from '../support/registry.ts';
import { testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';
import { zip } from '../support/zip.ts';

const HOST = 'registry.example.test';
const offered = async (mirror, provider) =>
  Object.keys((await mirror.get(`/providers/${provider}/index.json`)).json().versions);

testWith('redis-server')(
  'a process without a cooldown releases only what it stores, also with a shared Redis',
  async () => {
    const registry = await startRegistry();
    const redis = { url: (await startRedis()).url };
    const careful = await startInProcess({ registry, config: { redis, cooldown: '7d' } });
    const hasty = await startInProcess({
      registry,
      config: { redis, data: careful.data, freshness: { versions: '0s' } },
    });
    await offered(careful, registry.provider('acme/shared'));
    const provider = registry.provider('acme/shared', { versions: ['1.0.0', '1.0.1', '2.0.0'] });
    expect((await hasty.command(['warm', '--provider', `${provider} 1.0.1`])).exitCode).toBe(0);
    await careful.restart();
    expect(await offered(careful, provider)).toEqual(['1.0.0', '1.0.1']);
    expect(`${(await careful.get(`/providers/${provider}/${provider.archive('2.0.0').name}`)).body}`).toContain(
      'held back',
    );
  },
);

testWith('terraform', 'tofu')(
  'a block fails init with its reason, gaps names it, and lifting it needs no registry',
  async () => {
    const registry = await startRegistry();
    const larder = await startLarder({ registry, config: { freshness: { versions: '0s' }, cooldown: '7d' } });
    const location = registry.serve('https://files.example.test/net.zip', zip({ 'main.tf': '' }));
    const provider = registry.provider(`${HOST}/acme/widget`, { versions: ['2.0.0', '2.1.0'] });
    const module = `${registry.module(`${HOST}/acme/widget/aws`, { '2.0.0': location, '2.1.0': location })} 2.1.0`;
    const run = (options) =>
      Promise.all(
        ['terraform', 'tofu'].map((cli) => init({ cli, door: 'host', larder, providers: [provider], ...options })),
      );
    const [{ lock }] = await run({ modules: [module] });
    expect(lock).toContain('"2.1.0"');

    const pattern = `${provider} >= 2.1, < 2.3`;
    expect(await larder.command(['block', pattern, '--reason', 'it deletes volumes'])).toMatchObject({ exitCode: 0 });
    for (const { exitCode, output } of [
      ...(await run({ lock })),
      ...(await run({ providers: [], modules: [module] })),
    ]) {
      expect(exitCode).toBe(1);
      expect(output.replace(/\s+/g, ' ')).toContain('it deletes volumes');
    }
    for (const unlocked of await run({})) expect(unlocked.lock).toContain('"2.0.0"');
    const gaps = await larder.admin('POST', '/gaps', { providers: [`${provider} 2.1.0`], modules: [module] });
    expect(gaps.missing.map(({ reason }) => reason)).toEqual(
      Array(2).fill(expect.stringContaining('it deletes volumes')),
    );

    await registry.stop();
    await expect(larder.admin('DELETE', '/blocks', { patterns: [`${provider}`] })).rejects.toThrow('there is no block');
    expect(await larder.command(['block', '--remove', pattern])).toMatchObject({
      exitCode: 0,
      output: expect.stringMatching(/< 2\.3 +the block was removed/),
    });
    for (const { exitCode, output } of await run({ lock, modules: [module] })) expect(exitCode, output).toBe(0);
  },
);
