import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { jwtDecrypt } from 'jose';
import { expect } from 'vitest';
import { startLarder } from '../support/larder.ts';
import { startRedis } from '../support/redis.ts';
import { startRegistry } from '../support/registry.ts';
import { atEnd, temporaryDirectory, testWith } from '../support/resources.ts';
import { startS3 } from '../support/s3.ts';

const test = testWith('redis-server', 'minio');

const registry = await startRegistry();

test('a document is compressed for clients that accept it, and follows its registry', async () => {
  const audit = join(temporaryDirectory(), 'audit.log');
  const larder = await startLarder({ registry, config: { freshness: { versions: '1s' }, log: { audit } } });
  const versions = Array.from({ length: 20 }, (_, index) => `1.${index}.0`);
  const provider = registry.provider('acme/long', { versions });
  const get = (headers) => larder.get('/registry/registry.terraform.io/v1/providers/acme/long/versions', { headers });
  const compressed = await get({ 'accept-encoding': 'gzip' });
  const plain = await get({ 'accept-encoding': 'gzip;q=0' });
  expect(compressed.headers).toMatchObject({ 'content-encoding': 'gzip', vary: 'Accept-Encoding' });
  expect(gunzipSync(compressed.body)).toEqual(plain.body);
  for (const { headers } of [plain, compressed])
    expect((await get({ 'if-none-match': headers.etag })).status).toBe(304);
  registry.provider('acme/long', { versions: [...versions, '2.0.0'] });
  await expect.poll(async () => (await get({})).json().versions).toHaveLength(21);

  // Files from memory are in the audit log, too.
  for (let times = 0; times < 4; times += 1) {
    await larder.get(`/providers/${provider}/${provider.archive().name}`);
    await larder.stored(1);
  }
  await larder.stop();
  expect(readFileSync(audit, 'utf8').match(/downloaded/g)).toHaveLength(4);
});

test('after a pause, an answer is rendered again only if its directory has changed', async () => {
  const larder = await startLarder({ registry });
  const [kept, changed] = ['acme/kept', 'acme/changed'].map((name) => registry.provider(name));
  const get = async (provider) => `${(await larder.get(`/providers/${provider}/1.0.0.json`)).body}`;
  const countLookups = async () =>
    `${(await larder.get('/metrics')).body}`.match(/^larder_cache_lookups.*metadata.*/gm);
  for (const provider of [kept, changed]) await larder.get(`/providers/${provider}/${provider.archive().name}`);
  await larder.stored(2);
  for (const provider of [kept, changed]) await expect.poll(() => get(provider)).toContain('h1:');
  const outlastListings = () => delay(5_100);
  await outlastListings(); // the first listing from the disk replaces what the mirror has noted of its own writes
  const [rendered] = [await get(kept), await get(changed)];
  await get(kept);
  rmSync(join(larder.data, `providers/${changed}/${changed.archive().name}`));
  await outlastListings();

  const lookups = await countLookups();
  expect(await get(kept)).toBe(rendered);
  expect(await countLookups()).toEqual(lookups);
  expect(await get(changed)).not.toContain('h1:');
  expect(await countLookups()).not.toEqual(lookups);
});

test('a revoked token, a block, a purge and a seal reach two replicas under load, and links stay personal', async () => {
  const [redis, s3] = await Promise.all([startRedis(), startS3()]);
  const directory = temporaryDirectory();
  const names = ['one', 'two', 'leaving'];
  const tokens = names.map((name) => ({ name, tokenFile: join(directory, name) }));
  for (const { name, tokenFile } of tokens) writeFileSync(tokenFile, name);
  const config = { access: { anonymous: 'none', tokens }, redis: { url: redis.url }, s3: s3.settings };
  const replicas = await Promise.all([1, 2].map(() => startLarder({ registry, config, env: s3.env })));
  const [first] = replicas;
  const provider = registry.provider('acme/busy', { versions: ['1.0.0', '2.0.0', '3.0.0', '4.0.0'] });
  const needs = ['1.0.0', '2.0.0', '3.0.0'].flatMap((version) => ['--provider', `${provider} ${version}`]);
  expect(await first.command(['warm', ...needs, '--platform', 'linux_amd64'])).toMatchObject({ exitCode: 0 });

  const agent = new Agent({ keepAlive: true });
  atEnd(() => agent.destroy());
  const get = (replica, name, file) =>
    replica.get(`/providers/${provider}/${file}`, { agent, headers: { authorization: `Bearer ${name}` } });
  const linkIn = (answer) => answer.json().archives.linux_amd64.url.replace('../../../..', '');
  const revokedLink = linkIn(await get(first, 'leaving', '1.0.0.json'));
  const blockedLink = linkIn(await get(first, 'one', '2.0.0.json'));

  let isOver = false;
  const seen = new Set();
  const ask = async (replica, name) => {
    while (!isOver) {
      const [answer] = await Promise.all(['1.0.0.json', 'index.json'].map((file) => get(replica, name, file)));
      if (name !== 'leaving' || answer.status !== 401) seen.add(`${name} ${linkIn(answer).split('/')[2]}`);
      await delay(10);
    }
  };
  const load = Promise.all(replicas.flatMap((replica) => names.map((name) => ask(replica, name))));
  const expectAtBoth = (read, value) => expect.poll(() => Promise.all(replicas.map(read))).toEqual([value, value]);
  const offered = async (replica) => Object.keys((await get(replica, 'two', 'index.json')).json().versions).sort();
  try {
    await expectAtBoth(offered, ['1.0.0', '2.0.0', '3.0.0', '4.0.0']);
    writeFileSync(join(directory, 'leaving'), 'another');
    await expectAtBoth(async (replica) => (await get(replica, 'leaving', 'index.json')).status, 401);
    await expectAtBoth(async (replica) => (await replica.get(revokedLink)).status, 403);
    await first.admin('PUT', '/blocks', { patterns: [`${provider} 2.0.0`], reason: 'it is bad' });
    await expectAtBoth(offered, ['1.0.0', '3.0.0', '4.0.0']);
    await expectAtBoth(async (replica) => (await replica.get(blockedLink)).status, 410);
    await first.admin('PUT', '/seal', { sealed: true });
    await expectAtBoth(offered, ['1.0.0', '3.0.0']);
    await first.admin('POST', '/purge', { patterns: [`${provider} 3.0.0`] });
    await expectAtBoth(offered, ['1.0.0']);
  } finally {
    isOver = true;
    await load;
  }

  const key = Buffer.from(await s3.open().readText('state/ticket-key'), 'base64url');
  expect(seen.size).toBeGreaterThanOrEqual(4);
  for (const [name, ticket] of Array.from(seen, (text) => text.split(' '))) {
    expect((await jwtDecrypt(ticket, key)).payload.sub).toBe(name);
  }

  const block = (index) =>
    replicas[index % 2].admin('PUT', '/blocks', { patterns: [`${provider}-${index}`], reason: 'x' });
  await Promise.all(Array.from({ length: 10 }, (_, index) => block(index)));
  await expectAtBoth(async (replica) => (await replica.admin('GET', '/blocks')).blocks.length, 11);
});
