/** What the log says about downloads, requests and jobs, and how a failed schedule shows. */
import { rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { join } from 'node:path';
import { expect, inject, test, vi } from 'vitest';
import { ClientAddresses } from '../../../src/http/client-address.ts';
import { logRequests } from '../../../src/http/request-log.ts';
import { GitRepositories } from '../../support/git-host.ts';
import { startInProcess } from '../../support/in-process.ts';
import type { Larder } from '../../support/larder.ts';
import { silentLogger } from '../../support/parts.ts';
import { startRegistry, status } from '../../support/registry.ts';
import { atEnd, temporaryDirectory } from '../../support/resources.ts';
import { warm } from '../../support/warm.ts';
import { zip } from '../../support/zip.ts';

const TOKEN = 'token-of-the-reader';
const platforms = ['linux_amd64'];
const ms = expect.any(Number);
const registry = await startRegistry();
const config = {
  log: { level: 'debug' },
  access: { tokens: [{ name: 'reader', token: TOKEN }] },
  git: { 'git.example.test': { ca: join(inject('identity'), 'ca.pem'), serve: ['acme/*'] } },
  warm: { platforms },
};
const larder = await startInProcess({ registry, config });

function linesOf(message: string, text: string, of: Larder = larder): Record<string, unknown>[] {
  const lines = of.output().split('\n');
  return lines
    .filter((line) => line.includes(`"message":"${message}"`) && line.includes(text))
    .map((line) => JSON.parse(line));
}

test('an archive is logged once, and each request for it, also from the cache of responses', async () => {
  const provider = registry.provider('acme/logged');
  const { name, bytes } = provider.archive();
  const path = `/providers/${provider}/${name}`;
  await larder.get(path);
  await warm(larder, { providers: [`${provider}`] }); // waits until the archive is stored
  for (let count = 0; count < 3; count += 1) await larder.get(path);
  await expect
    .poll(() => linesOf('client request', name))
    .toMatchObject(['miss', 'hit', 'hit', 'hit'].map((outcome) => ({ method: 'GET', path, status: 200, outcome, ms })));
  const [request] = linesOf('upstream request', name);
  expect(request).toMatchObject({ level: 'debug', method: 'GET', status: 200, ms });
  const from = new URL(`${request.url}`).host;
  expect(linesOf('fetched a file', 'acme/logged')).toMatchObject([{ level: 'info', from, bytes: bytes.length, ms }]);
});

test('tokens, tickets, logins and signed queries stay out of the log, also after a redirect', async () => {
  registry.serve('https://cdn.example.test/signed.zip', zip({ 'main.tf': '' }));
  const location = 'https://me:hunter2@cdn.example.test/signed.zip?signature=hunter2';
  registry.on('files.example.test/signed.zip', status(302, { location }));
  registry.module('acme/signed/aws', { '1.0.0': 'https://files.example.test/signed.zip?signature=hunter2' });
  const download = '/registry/registry.terraform.io/v1/modules/acme/signed/aws/1.0.0/download?token=hunter2';
  const { headers } = await larder.get(download, { headers: { authorization: `Bearer ${TOKEN}` } });
  const link = new URL(`${headers['x-terraform-get']}`).pathname;
  const [, ticket] = /^\/get\/([^/]+)/.exec(link);
  for (const path of [link, `/${link}`, `/prefix${link}`]) await larder.get(path);
  await expect.poll(() => linesOf('client request', 'acme/signed')).toHaveLength(4);
  expect(linesOf('upstream request', 'signed.zip')).toMatchObject([
    { url: 'https://files.example.test/signed.zip', status: 302 },
    { url: 'https://cdn.example.test/signed.zip', status: 200 },
  ]);
  expect(linesOf('fetched a file', 'signed')).toMatchObject([{ name: 'registry.terraform.io/acme/signed/aws 1.0.0' }]);
  for (const secret of [TOKEN, ticket, 'hunter2']) expect(larder.output()).not.toContain(secret);
});

test('an upstream request without a response is logged, and so is one that is passed on', async () => {
  registry.on('acme/dropped', (req) => void req.socket.destroy(), 1);
  await larder.get('/providers/registry.terraform.io/acme/dropped/index.json');
  const error = expect.stringContaining('cannot be reached');
  expect(linesOf('upstream request', 'acme/dropped')).toMatchObject([{ error }, { status: 404 }]);
  await larder.get('/registry/registry.terraform.io/v1/modules/search?q=net');
  await expect.poll(() => linesOf('upstream request', '/search"')).toMatchObject([{ status: 404 }]);
});

test('a git fetch and its Git LFS file are logged with their sizes', async () => {
  const repositories = new GitRepositories();
  atEnd(() => repositories.remove());
  registry.on(' git.example.test/', repositories.serve);
  repositories.commit(
    'acme/net.git',
    { '.gitattributes': 'data filter=lfs\n', data: repositories.pointer('large') },
    'v1',
  );
  const text = 'module "net" { source = "git::https://git.example.test/acme/net.git?ref=v1" }';
  await warm(larder, { files: [{ path: 'main.tf', text }] });
  const lines = linesOf('fetched from a repository', 'acme/net');
  expect(lines).toMatchObject([
    { level: 'info', from: 'git.example.test', ms },
    { lfs: expect.any(String), bytes: 5 },
  ]);
  expect(lines[0].bytes).toBeGreaterThan(100);
  expect(linesOf('upstream request', 'git fetch')).toHaveLength(1);
});

test('above the level debug, nothing listens to requests', () => {
  const server = createServer();
  logRequests(server, silentLogger(), new ClientAddresses([]));
  expect(server.listenerCount('request')).toBe(0);
});

test('each job is logged when it has succeeded, has failed or is cancelled', async () => {
  const good = await warm(larder, { providers: [`${registry.provider('acme/good')}`] });
  const bad = await warm(larder, { providers: ['registry.terraform.io/acme/typo'] });
  let release = () => {};
  const held = new Promise<void>((resolve) => {
    release = resolve;
  });
  registry.on('acme/held', (_req, _res, next) => held.then(() => next()));
  const { job } = await larder.admin('POST', '/warm', { providers: [`${registry.provider('acme/held')}`] });
  for (let count = 0; count < 2; count += 1) await larder.admin('POST', `/jobs/${job}/cancel`);
  release();
  await expect
    .poll(() => [good.id, bad.id, job].flatMap((id) => linesOf('a job ended', id)))
    .toMatchObject([
      { level: 'info', outcome: 'succeeded', name: 'acme/good 1.0.0', stored: 1, failures: 0, ms },
      { level: 'warn', outcome: 'failed', failures: 1, error: expect.stringMatching(/acme\/typo.*404/) },
      { level: 'info', outcome: 'cancelled' },
    ]);
});

test('a failed schedule shows in the status and the metrics until a run succeeds', async () => {
  const file = join(temporaryDirectory(), 'warm.yaml');
  writeFileSync(file, 'providers: [registry.terraform.io/acme/nightlx]');
  // The clock stands just before each run, so that a slow start cannot miss it.
  const first = Math.ceil(Date.now() / 60_000);
  vi.useFakeTimers({ now: first * 60_000 - 50, toFake: ['Date'] });
  atEnd(() => vi.useRealTimers());
  const schedules = [{ file, cron: '* * * * *' }];
  const mirror = await startInProcess({ registry, config: { warm: { platforms, schedules } } });
  const expectWarnings = async (...patterns: RegExp[]): Promise<void> => {
    const read = async () => (await mirror.admin('GET', '/status')).warnings;
    await expect.poll(read).toEqual(patterns.map((pattern) => expect.stringMatching(pattern)));
    expect(`${(await mirror.get('/metrics')).body}`).toContain(`larder_schedules_failed ${patterns.length}\n`);
  };
  const runAt = async (minute: number, prepare = () => {}): Promise<void> => {
    vi.setSystemTime(minute * 60_000 - 50);
    await mirror.restart();
    prepare();
    vi.setSystemTime(minute * 60_000);
  };

  vi.setSystemTime(first * 60_000);
  const mistyped = /^the schedule for .*warm\.yaml failed on .*nightlx.*404.*larder jobs \d+/;
  await expectWarnings(mistyped);
  await mirror.stop();
  rmSync(join(mirror.data, 'state/jobs'), { recursive: true }); // as if newer jobs had displaced it
  await mirror.start();
  await expectWarnings(mistyped);

  await runAt(first + 1, () => rmSync(file));
  await expectWarnings(/warm\.yaml failed on .*no such file/);

  writeFileSync(file, `providers: [${registry.provider('acme/nightly')}]`);
  await runAt(first + 2);
  await expectWarnings();
  expect(linesOf('fetched a file', 'nightly', mirror)).toHaveLength(1);
  expect(mirror.output()).not.toContain('"debug"');
});
