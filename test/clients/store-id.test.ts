import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { startInProcess } from '../support/in-process.ts';
import { LARDER_ADMIN_TOKEN, MAIN, startLarder } from '../support/larder.ts';
import { ROOT, readBlocks } from '../support/manual.ts';
import { startRedis } from '../support/redis.ts';
import { startRegistry } from '../support/registry.ts';
import { start, testWith } from '../support/resources.ts';

test('after the line of docs/production.md, Larder starts with its store and refuses an empty one', async () => {
  const larder = await startLarder({ registry: await startRegistry() });
  writeFileSync(larder.configFile, stringify(parse(readFileSync(larder.configFile, 'utf8'))));
  const line = readBlocks('docs/production.md', '3. Check')[1].text.replace('/etc/larder/larder.yaml', '"$CONFIG"');
  const server = {
    LARDER_SERVER: larder.url,
    LARDER_TOKEN: LARDER_ADMIN_TOKEN,
    LARDER_CA: join(inject('identity'), 'ca.pem'),
  };
  const env = { PATH: process.env['PATH'], CONFIG: larder.configFile, NODE: process.execPath, MAIN, ...server };
  const { exited, output } = start('sh', ['-c', `larder() { "$NODE" "$MAIN" "$@"; }\n${line}`], { env });
  expect(await exited, output()).toBe(0);

  await larder.restart();
  await larder.stop();
  rmSync(larder.data, { recursive: true });
  await expect(larder.start()).rejects.toThrow('this is not the store that the setting storeId names');
});

testWith('redis-server')('a new store is a warning if its Redis has known another one', async () => {
  const [registry, redis] = [await startRegistry(), await startRedis()];
  const config = { redis: { url: redis.url }, sealed: true };
  const first = await startInProcess({ registry, config });
  const { id } = (await first.admin('GET', '/status')).store;
  await expect.poll(() => redis.command('get', 'larder1:store-id')).toBe(id);
  expect(first.output()).not.toContain('"warn"');
  await first.stop();

  const empty = await startInProcess({ registry, config });
  const loss = `its Redis was used with the store ${id}`;
  const readWarnings = async () => (await empty.admin('GET', '/status')).warnings;
  await expect.poll(readWarnings).toEqual([expect.stringContaining(loss)]);
  expect(empty.output()).toMatch(new RegExp(`"warn".*${loss}`));
  expect((await empty.command(['doctor'])).output).toMatch(new RegExp(`^warning +data directory +ID .*${loss}`, 'm'));
  await empty.restart();
  await expect.poll(readWarnings).toEqual([expect.stringContaining(loss)]);

  const storeId = (await empty.admin('GET', '/status')).store.id;
  const accepted = await startInProcess({ registry, config: { ...config, data: empty.data, storeId } });
  await expect.poll(() => redis.command('get', 'larder1:store-id')).toBe(storeId);
  expect(accepted.output()).not.toContain('"warn"');
});

testWith('helm')('the chart passes its value storeId to Larder', () => {
  const id = crypto.randomUUID();
  const args = ['template', 'larder', join(ROOT, 'deploy/helm/larder'), '--show-only=templates/deployment.yaml'];
  const { spec } = parse(execFileSync('helm', [...args, `--set=storeId=${id}`], { encoding: 'utf8' }));
  expect(spec.template.spec.containers[0].env).toContainEqual({ name: 'LARDER_STORE_ID', value: id });
});
