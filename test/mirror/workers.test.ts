import { writeFileSync } from 'node:fs';
import { getPriority } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Metrics } from '../../src/common/metrics.ts';
import { startThreads, Workers } from '../../src/workers.ts';
import { atEnd, temporaryDirectory } from '../support/resources.ts';

const root = join(import.meta.dirname, '../..');
const file = join(temporaryDirectory(), 'tasks.mjs');
writeFileSync(
  file,
  `export { getPriority } from 'node:os';
  import '${root}/dist/worker.js';
  export const echo = (input) => input;
  export const spin = () => { for (;;); };`,
);
const workers = new Workers(file, new Metrics(), startThreads, 64);
atEnd(() => workers.close());

test.for([false, true])(
  'a task yields to requests, but a busy machine does not starve it (background: %s)',
  async (background) => {
    expect(await workers.run('getPriority', 0, { background })).toBe(Math.min(getPriority() + 5, 19));
  },
);

test('a task ends at its deadline', async () => {
  await expect(workers.run('spin', '', { timeoutMs: 100 })).rejects.toThrow('it takes more than 0.1 s');
  expect(await workers.run('echo', 'next')).toBe('next');
});

test('clients do not wait for background tasks, which end with their request', async () => {
  const request = new AbortController();
  const options = { background: true, signal: request.signal, timeoutMs: 600_000 };
  const tasks = Promise.allSettled(Array.from({ length: 8 }, () => workers.run('spin', '', options)));
  expect(await workers.run('echo', 'client')).toBe('client');
  request.abort('left');
  expect(await tasks).toEqual(Array(8).fill({ status: 'rejected', reason: 'left' }));
  expect(await workers.run('echo', 'next', { background: true })).toBe('next');
});
