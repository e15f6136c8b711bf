import { join } from 'node:path';
import { inject, test } from 'vitest';
import { TIMING } from '../../../src/common/timing.ts';
import { GitRepositories } from '../../support/git-host.ts';
import { startInProcess } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { type Handler, startRegistry, status } from '../../support/registry.ts';
import { atEnd } from '../../support/resources.ts';

const registry = await startRegistry();
const silent: Handler = () => {};

const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on('.git/', repositories.serve);
const ca = join(inject('identity'), 'ca.pem');
const git = Object.fromEntries(['git', 'busy', 'silent'].map((name) => [`${name}.example.test`, { ca }]));
const timing = { slowMs: TIMING.slowMs, suspectMs: 1_500, silentGitMs: 3_000 };
const start = () => startInProcess({ registry, config: { git, freshness: { versions: '0s' } }, timing });
const [larder, forModules] = await Promise.all([start(), start()]);

// The tests mostly wait for git, so they run side by side, each with its own host. A poll for a list may start git.
const RARELY = { interval: 400, timeout: 30_000 };
const faults = new Map<string, Handler>();
registry.on('.git/', (req, res, next) => {
  const fault = faults.get(`${req.headers.host}`);
  return fault ? fault(req, res, next) : next();
});

const pathOf = (module: string, rest = 'versions') => `/registry/${module.replace('/', '/v1/modules/')}/${rest}`;
const versionsOf = async (larder: Larder, module: string) =>
  (await larder.get(pathOf(module))).json().modules[0].versions.map(({ version }) => version);
const isTroubled = async (larder: Larder) =>
  /^larder_circuit_open\S+ [1-9]/m.test(`${(await larder.get('/metrics')).body}`);

test.concurrent('stored repositories are served while their host is silent, and a probe finds it again', async ({
  expect,
}) => {
  const names = ['a', 'b', 'c', 'd', 'e'];
  const readRefs = async (name: string) =>
    `${(await larder.get(`/git/git.example.test/acme/${name}.git/info/refs?service=git-upload-pack`)).body}`;
  const commits = names.map((name) => repositories.commit(`acme/${name}.git`, { 'main.tf': name }));
  await Promise.all(names.map(readRefs));

  faults.set('git.example.test', silent);
  const asked = registry.count(' git.example.test/');
  for (const [index, name] of names.entries()) expect(await readRefs(name)).toContain(commits[index]);
  expect(registry.count(' git.example.test/') - asked, 'not each repository is asked for').toBeLessThan(names.length);
  await expect.poll(() => isTroubled(larder), { timeout: 30_000 }).toBe(true);
  faults.delete('git.example.test');
  await expect.poll(() => isTroubled(larder), { timeout: 30_000 }).toBe(false);
  const later = repositories.commit('acme/a.git', { 'main.tf': 'later' });
  await expect.poll(() => readRefs('a'), RARELY).toContain(later);
});

test.concurrent.for<[string, Handler]>([
  ['busy', status(503)],
  ['silent', silent],
])(
  'a module at a %s git host keeps its stored version, and gets the new one when the host is back',
  async ([name, fault], { expect }) => {
    const host = `${name}.example.test`;
    const locate = (version: string) => {
      repositories.commit(`${name}/net.git`, { 'main.tf': version }, `v${version}`);
      return { [version]: `git::https://${host}/${name}/net.git?ref=v${version}` };
    };
    const first = locate('1.0.0');
    const module = registry.module(`${name}/net/aws`, first);
    await versionsOf(forModules, module);
    expect((await forModules.get(pathOf(module, '1.0.0/package.tar.gz'))).status).toBe(200);
    registry.module(`${name}/net/aws`, { ...first, ...locate('1.1.0') });

    faults.set(host, fault);
    const waiting = forModules.get(pathOf(module, '1.1.0/package.tar.gz'));
    await expect.poll(() => versionsOf(forModules, module), RARELY).toEqual(['1.0.0']);
    const hasFailed = async () => (await forModules.admin('GET', '/status')).warnings.join().includes(`of ${host}`);
    await expect.poll(hasFailed, { timeout: 30_000 }).toBe(true);
    faults.delete(host);
    await expect.poll(() => versionsOf(forModules, module), RARELY).toEqual(['1.0.0', '1.1.0']);
    expect((await waiting).status).toBe(name === 'silent' ? 200 : 502);
  },
);
