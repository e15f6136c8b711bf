import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, inject } from 'vitest';
import { moduleCall } from '../../src/connect/module-call.ts';
import { FILES } from '../support/documented-module.ts';
import { type Larder, startLarder } from '../support/larder.ts';
import { startRegistry } from '../support/registry.ts';
import { temporaryDirectory, testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';
import { zip } from '../support/zip.ts';

const test = testWith('terraform', 'tofu');

const registry = await startRegistry();
const source = `${registry.serve('https://files.example.test/net.zip', zip(FILES))}//net`;
const NET = registry.module('acme/net/aws', { '1.0.0': source });
let larder: Larder;
beforeAll(async () => {
  larder = await startLarder({ registry });
});
const contentsOf = (directory) => larder.admin('GET', `/contents?address=${NET}&version=1.0.0&directory=${directory}`);

test.for([inject('cli'), 'tofu'])('%s accepts the snippets of a module and of a submodule as they are', async (cli) => {
  await larder.admin('POST', '/contents', { address: NET, version: '1.0.0' });
  const directory = temporaryDirectory();
  const snippets = ['', 'modules/2nd'].map(async (path) =>
    moduleCall({ ...(await contentsOf(path)), source: NET, version: '1.0.0' }),
  );
  writeFileSync(join(directory, 'main.tf'), (await Promise.all(snippets)).join('\n'));
  for (const command of [['fmt', '-check', '-diff'], ['init'], ['validate']]) {
    const { exitCode, output } = await init({ door: 'host', larder, cli, directory, command });
    expect(exitCode, output).toBe(0);
  }
});
