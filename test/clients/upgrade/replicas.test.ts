/** A rolling upgrade: the real 0.6, built from the git history, shares a directory and Redis with today's server. */
import { beforeAll, describe, expect, test } from 'vitest';
import { buildRelease, hasHistory } from '../../support/earlier-releases.ts';
import { type Larder, startLarder } from '../../support/larder.ts';
import { writeRelease } from '../../support/own-providers.ts';
import { allowedDownloads, startRedis } from '../../support/redis.ts';
import { startRegistry } from '../../support/registry.ts';
import { hasPrograms, temporaryDirectory } from '../../support/resources.ts';
import { init } from '../../support/terraform.ts';
import { zip } from '../../support/zip.ts';

const NAMESPACE = 'terraform.local/platform';
const [registry, redis] = await Promise.all([startRegistry(), startRedis()]);

describe.runIf(hasHistory && hasPrograms('redis-server', 'terraform'))('a replica of 0.6 beside a new one', () => {
  const replicas: Record<string, Larder> = {};

  beforeAll(async () => {
    const providers = { namespaces: { [NAMESPACE]: {} } };
    const config = { data: temporaryDirectory(), redis: { url: redis.url }, providers };
    replicas.old = await startLarder({ registry, config, main: buildRelease('0.6') });
    replicas.new = await startLarder({ registry, config });
  });

  describe.for([
    ['old', 'new'],
    ['new', 'old'],
  ])('from the %s to the %s replica', ([from, to]) => {
    test('a warm job is visible, and what it has cached is served without the registry', async () => {
      const provider = registry.provider(`acme/${from}`);
      const location = registry.serve(`https://files.example.test/acme/${from}/net.zip`, zip({ 'net.tf': '' }));
      const module = registry.module(`acme/${from}/aws`, { '1.0.0': location });
      const needs = { providers: [`${provider}`], modules: [module] };
      const platforms = ['darwin_arm64', 'linux_amd64', 'linux_arm64'];
      const { job } = await replicas[from].admin('POST', '/warm', { ...needs, platforms });
      await expect
        .poll(() => replicas[to].admin('GET', `/jobs/${job}`), { timeout: 60_000 })
        .toMatchObject({ outcome: 'succeeded' });
      expect(redis.command('keys', `*acme/${from}*`)).not.toBe('');

      const requests = registry.count(`acme/${from}`);
      const { exitCode, output } = await init({ door: 'mirror', larder: replicas[to], ...needs });
      expect(exitCode, output).toBe(0);
      expect(registry.count(`acme/${from}`)).toBe(requests);
    });

    test('an own provider, a token and a block take effect', async () => {
      const { directory, zips } = writeRelease(from);
      const [[name, bytes]] = Object.entries(zips);
      const path = `/providers/${NAMESPACE}/${from}/${name}`;
      expect(await replicas[from].command(['publish', NAMESPACE, directory])).toMatchObject({ exitCode: 0 });
      const { token } = await replicas[from].admin('POST', '/tokens', { name: from });
      const download = () => replicas[to].get(path, { headers: { authorization: `Bearer ${token}` } });
      await expect.poll(download).toMatchObject({ status: 200, body: bytes });
      expect((await replicas[to].get(path)).status).toBe(401);

      await replicas[from].admin('PUT', '/blocks', { patterns: [`${NAMESPACE}/${from}`], reason: 'deletes volumes' });
      await expect.poll(download).toMatchObject({ status: 410 });
    });
  });

  test('both serve an archive from one download', async () => {
    const provider = registry.provider('acme/shared', { size: 1_000_000 });
    const { name, bytes } = provider.archive();
    const both = Object.values(replicas);
    // The delay lets the second request arrive during the download.
    registry.on(name, (_req, _res, next) => setTimeout(next, 500));
    const responses = await Promise.all(both.map((replica) => replica.get(`/providers/${provider}/${name}`)));
    expect(responses.map(({ body }) => body.equals(bytes))).toEqual([true, true]);
    expect(registry.count(name)).toBeLessThanOrEqual(allowedDownloads(both));
  });
});
