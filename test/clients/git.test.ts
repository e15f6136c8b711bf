import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { Agent } from 'node:https';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { GitRepositories } from '../support/git-host.ts';
import { startLarder } from '../support/larder.ts';
import { startRegistry } from '../support/registry.ts';
import { atEnd } from '../support/resources.ts';

const ca = join(inject('identity'), 'ca.pem');
const registry = await startRegistry();
const repositories = new GitRepositories();
atEnd(() => repositories.remove());
registry.on(' github.com/', repositories.serve);
const config = { git: { 'github.com': { ca } } };

const want = (commit: string) => ({ method: 'POST', body: `0032want ${commit}\n00000009done\n` });

test('git ends when its client leaves, before or during the answer', async () => {
  const larder = await startLarder({ registry, config });
  const commit = repositories.commit('acme/large.git', { noise: randomBytes(2_000_000).toString('base64') });
  const path = '/git/github.com/acme/large/git-upload-pack';
  const agent = new Agent();
  registry.on('acme/large', (_req, _res, next) => {
    agent.destroy();
    next();
  });
  await expect(larder.open(path, { ...want(commit), agent })).rejects.toThrow();
  (await larder.open(path, want(commit))).destroy();
  const children = () => readFileSync(`/proc/${larder.pid}/task/${larder.pid}/children`, 'utf8');
  await expect.poll(children, { timeout: 15_000 }).toBe('');
});
