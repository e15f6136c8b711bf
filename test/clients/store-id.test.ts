import { execFileSync } from 'node:child_process';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { parse, stringify } from 'yaml';
import { LARDER_ADMIN_TOKEN, MAIN, startLarder } from '../support/larder.ts';
import { ROOT, readBlocks } from '../support/manual.ts';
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

testWith('helm')('the chart passes its value storeId to Larder', () => {
  const id = crypto.randomUUID();
  const args = ['template', 'larder', join(ROOT, 'deploy/helm/larder'), '--show-only=templates/deployment.yaml'];
  const { spec } = parse(execFileSync('helm', [...args, `--set=storeId=${id}`], { encoding: 'utf8' }));
  expect(spec.template.spec.containers[0].env).toContainEqual({ name: 'LARDER_STORE_ID', value: id });
});
