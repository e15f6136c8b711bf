import { mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { publishModule, requires, warm, writeFiles } from '../../support/freeze.ts';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';
import { temporaryDirectory } from '../../support/resources.ts';

const HOST = 'registry.terraform.io';
const registry = await startRegistry();
registry.provider('hashicorp/widget', { versions: ['1.0.0', '1.1.0', '1.2.0', '2.0.0'] });
for (const name of ['net', 'dns'])
  publishModule(registry, `acme/${name}/aws`, { '1.0.0': { 'main.tf': requires('widget', '!= 1.2.0') } });
const config = { warm: { client: 'terraform', platforms: ['linux_amd64'] } };
const larder = await startInProcess({ registry, config });

/** Only the constraints of the root module and of the module that it calls together lead to 1.1.0. */
const calling = (name: string) => ({
  path: 'app/main.tf',
  text: `${requires('widget', '< 2.0.0')}\nmodule "m" {\n source = "acme/${name}/aws"\n password = "hunter2"\n}`,
});
const itemsOf = (name: string) => [`${HOST}/acme/${name}/aws 1.0.0`, `${HOST}/hashicorp/widget 1.1.0 linux_amd64`];

function readJobFiles(data: string): string {
  const entries = readdirSync(join(data, 'state/jobs'), { recursive: true, withFileTypes: true });
  return entries.map((each) => (each.isFile() ? readFileSync(join(each.parentPath, each.name), 'utf8') : '')).join();
}

async function waitFor(server, id: string) {
  await expect.poll(async () => (await server.admin('GET', `/jobs/${id}`)).state).toBe('done');
  const { items, problems } = await server.admin('GET', `/jobs/${id}`);
  return { fetched: items.filter(({ state }) => state !== 'failed').map(({ item }) => item), problems };
}

test.for(['warm', 'lock'])('%s .env says that the file was not used, and stores nothing of it', async (command) => {
  const file = join(writeFiles({ '.env': 'TOKEN=hunter2' }), '.env');
  const { exitCode, output } = await larder.command([command, file]);
  expect(exitCode).toBe(1);
  expect(output).toMatch(/\.env .*it is (no configuration|not a lock file, so it was not sent)/);
  expect(output + readJobFiles(larder.data)).not.toContain('hunter2');
});

test('a job that was stopped before it had read its module keeps no file, and is finished after the restart', async () => {
  const stopped = await startInProcess({ registry, config });
  const resume = registry.on('/acme/net/aws/', () => {});
  const { job: id } = await stopped.admin('POST', '/warm', { files: [calling('net')] });
  await expect.poll(() => registry.count('/acme/net/aws/')).toBeGreaterThan(0);
  await stopped.kill();
  expect(readJobFiles(stopped.data)).not.toContain('hunter2');
  const file = join(stopped.data, `state/jobs/${id}.json`);
  writeFileSync(file, JSON.stringify({ ...JSON.parse(readFileSync(file, 'utf8')), updatedAt: new Date(0) }));
  resume();
  await stopped.start();
  expect(await waitFor(stopped, id)).toEqual({ fetched: itemsOf('net'), problems: [] });
});

test('what a job keeps is also a request that 0.4 can run, with what was not checked', async () => {
  const source = 'git::https://git.example.test/acme/net.git?ref=v1&sshkey=hunter2';
  const files = [calling('net'), { path: '.env', text: 'TOKEN=hunter2' }];
  const { id } = await warm(larder, { files, modules: [source], clis: ['tofu 1.12.6'] });
  const { recorded, ...known } = JSON.parse(readFileSync(join(larder.data, `state/jobs/needs/${id}.json`), 'utf8'));
  expect(known).toEqual({
    providers: [`${HOST}/hashicorp/widget < 2.0.0`],
    modules: [`${HOST}/acme/net/aws`, 'git::https://git.example.test/acme/net.git?ref=v1'],
    clis: ['tofu 1.12.6'],
    tools: [],
    platforms: ['linux_amd64'],
    files: [{ path: 'request', text: '', error: expect.stringContaining('not checked') }],
  });
  expect(readJobFiles(larder.data)).not.toContain('hunter2');
});

test('a retry does not guess a variable that only the files have', async () => {
  // biome-ignore lint/suspicious/noTemplateCurlyInString: it is HCL
  const text = 'variable "name" { default = "net" }\nmodule "inner" { source = "acme/${var.name}/aws" }';
  publishModule(registry, 'acme/outer/aws', { '1.0.0': { 'main.tf': text } });
  const caller = { path: 'main.tf', text: 'module "m" {\n source = "acme/outer/aws"\n name = "absent"\n}' };
  const { id } = await warm(larder, { files: [caller] });
  await larder.admin('POST', `/jobs/${id}/retry`);
  expect((await waitFor(larder, id)).problems).toMatchObject([
    { message: expect.stringContaining('no longer has its files') },
  ]);
});

test('the files that an earlier release has kept are removed at the start, and their job can still be retried', async () => {
  const data = temporaryDirectory();
  mkdirSync(join(data, 'state/jobs/needs'), { recursive: true });
  const times = { startedAt: new Date(0), updatedAt: new Date(0) };
  const job = { id: '1', operation: 'warm', state: 'done', ...times, items: [], problems: [] };
  writeFileSync(join(data, 'state/jobs/1.json'), JSON.stringify(job));
  const request = JSON.stringify({ files: [calling('dns'), { path: '.env', text: 'TOKEN=hunter2' }] });
  writeFileSync(join(data, 'state/jobs/needs/1.json'), request);
  writeFileSync(join(data, 'state/jobs/needs/2.json'), request.slice(0, -3));
  const upgraded = await startInProcess({ registry, config: { ...config, data } });
  await expect.poll(() => readJobFiles(data)).not.toContain('hunter2');
  await upgraded.admin('POST', '/jobs/1/retry');
  expect(await waitFor(upgraded, '1')).toMatchObject({ fetched: itemsOf('dns'), problems: [{ file: '.env' }] });
});
