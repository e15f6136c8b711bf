import { hash } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { expect } from 'vitest';
import { type Larder, startLarder } from '../../support/larder.ts';
import { startRegistry } from '../../support/registry.ts';
import { testWith } from '../../support/resources.ts';
import { init } from '../../support/terraform.ts';
import { zip } from '../../support/zip.ts';

const test = testWith('terraform');

const registry = await startRegistry();

/** Answers conditional requests for lists, as the public registries do. */
registry.on(/\/versions$/, (req, res, next) =>
  next((body) => {
    const etag = `"${hash('md5', body)}"`;
    res.setHeader('etag', etag);
    if (req.headers['if-none-match'] !== etag) return [body];
    res.statusCode = 304;
    res.removeHeader('content-length');
    return [];
  }),
);

function publishModule(name: string, versions: string[]): string {
  const locate = (version: string) =>
    registry.serve(`https://files.example.test/${name}/${version}.zip`, zip({ 'main.tf': '' }));
  return registry.module(name, Object.fromEntries(versions.map((version) => [version, locate(version)])));
}

const pathOf = (module: string) => `/registry/${module.replace('/', '/v1/modules/')}/versions`;
const versionsOf = async (larder: Larder, module: string) =>
  (await larder.get(pathOf(module))).json().modules[0].versions.map(({ version }) => version);
const isTroubled = async (larder: Larder) =>
  /^larder_circuit_open\S+ [1-9]/m.test(`${(await larder.get('/metrics')).body}`);

test('an init that succeeded before an outage succeeds during it, whoever has seen the new releases', async () => {
  const larder = await startLarder({ registry, config: { freshness: { versions: '1s' } } });
  const publish = (versions: string[]) => ({
    providers: [0, 1, 2, 3, 4, 5].map((index) => registry.provider(`outage${index}/demo`, { versions })),
    modules: ['seen', 'unseen'].map((name) => publishModule(`outage/${name}/aws`, versions)),
  });
  const { providers, modules } = publish(['1.0.0']);
  const run = () => init({ door: 'host', larder, providers, modules: modules.map((module) => `${module} ~> 1.0`) });
  const before = await run();
  expect(before.exitCode).toBe(0);
  publish(['1.0.0', '1.1.0']);
  await expect.poll(() => versionsOf(larder, `${modules[0]}`)).toContain('1.1.0'); // as a bot would

  const repair = registry.on('GET', () => {});
  await delay(1_000); // the lists expire
  const asked = registry.requests.length;
  const during = await run();
  expect(during.exitCode).toBe(0);
  expect(during.lock).toEqual(before.lock);
  // Probes and overdue requests repeat a path for as long as init takes, so each path counts once.
  const paths = new Set(registry.requests.slice(asked).map(({ path }) => path));
  expect(paths.size, 'not each list is asked for').toBeLessThan(providers.length + modules.length);
  await expect.poll(async () => (await larder.admin('GET', '/status')).warnings.join()).toContain('terraform.io');

  repair();
  await expect.poll(() => isTroubled(larder)).toBe(false);
  await expect.poll(() => versionsOf(larder, `${modules[1]}`)).toEqual(['1.0.0', '1.1.0']);
});
