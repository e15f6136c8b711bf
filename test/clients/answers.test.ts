import { writeFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { jwtDecrypt } from 'jose';
import { expect } from 'vitest';
import { startLarder } from '../support/larder.ts';
import { startRedis } from '../support/redis.ts';
import { startRegistry } from '../support/registry.ts';
import { atEnd, temporaryDirectory, testWith } from '../support/resources.ts';
import { startS3 } from '../support/s3.ts';

const test = testWith('redis-server', 'minio');

const registry = await startRegistry();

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
