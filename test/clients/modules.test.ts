import { existsSync } from 'node:fs';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { expect, inject, test } from 'vitest';
import { GitRepositories } from '../support/git-host.ts';
import { startLarder } from '../support/larder.ts';
import { startRegistry } from '../support/registry.ts';
import { atEnd, testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';
import { zip } from '../support/zip.ts';

const registry = await startRegistry();
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on(' git.example.test/', repositories.serve);
const config = { git: { 'git.example.test': { ca: join(inject('identity'), 'ca.pem') } } };
const larder = await startLarder({ registry, config });

testWith('terraform')('the CLI finds each module in a package that several share, and does not warn', async () => {
  const names = ['a', 'b', 'E'];
  const files = Object.fromEntries(names.map((name) => [`modules/${name}/main.tf`, `# ${name}`]));
  const caller = 'module "b" { source = "../../b" }';
  repositories.commit('acme/all.git', { ...files, 'modules/a/deep/main.tf': caller }, 'v1.0.0');
  const modules = names.map((name) => {
    const location = `git::https://git.example.test/acme/all.git//modules/${name}?ref=v1.0.0`;
    return `${registry.module(`AcMe/${name}/aws`, { 'v1.0': location, 'v1.1': location, latest: '' })} 1.0.0`;
  });
  modules.push('AcMe/a/aws//deep 1.0.0'); // below the directory that the registry names
  const { exitCode, output, directory } = await init({ door: 'host', larder, modules });
  expect(exitCode, output + larder.output()).toBe(0);
  expect(output).not.toContain('Warning');
  for (const [index, name] of names.entries())
    expect(existsSync(join(directory, `.terraform/modules/m${index}/modules/${name}/main.tf`)), name).toBe(true);
});

testWith('terraform')('the CLI shows the URL that says why a package cannot be made', async () => {
  const modules = [registry.module('acme/missing/aws', { '1.0.0': 'https://files.example.test/missing.zip' })];
  const { exitCode, output } = await init({ door: 'host', larder, modules });
  expect(exitCode).toBe(1);
  const [, path] = /https:\/\/localhost:\d+(\S+\.tar\.gz)/.exec(output);
  expect((await larder.get(path)).json().errors[0]).toContain('files.example.test answered 404 for /missing.zip');
});

test('answers others while it makes a large package', async () => {
  const lines = Buffer.from(Array.from({ length: 2_000_000 }, (_, line) => `${line}\n`).join(''));
  registry.module('acme/large/aws', {
    '1.0.0': registry.serve('https://files.example.test/large.zip', zip({ 'main.tf': '', lines })),
  });
  const base = '/registry/registry.terraform.io/v1/modules/acme/large/aws/1.0.0';
  await larder.get(`${base}/download`);
  let isMade = false;
  const made = larder.get(`${base}/package.tar.gz`).then(({ status }) => {
    isMade = true;
    return status;
  });
  let answers = 0;
  const agent = new Agent({ keepAlive: true });
  atEnd(() => agent.destroy());
  for (; !isMade; answers += 1) {
    expect((await larder.get('/healthz', { agent })).status).toBe(200);
    await delay(5);
  }
  expect(await made).toBe(200);
  expect(answers).toBeGreaterThan(10);
});
