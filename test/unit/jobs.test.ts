import { expect, test, vi } from 'vitest';
import { Background } from '../../src/background.ts';
import { Jobs } from '../../src/jobs/jobs.ts';
import { MemoryFiles } from '../support/memory-files.ts';
import { useFakeClock } from './clock.ts';

useFakeClock();

function open() {
  const files = new MemoryFiles();
  const warm = vi.fn(async () => {});
  return { files, warm, jobs: new Jobs(files, console, { warm, verify: warm }) };
}

test.for(['', 'null', '{"id":"1"}'])('a job whose file is %j says so, and harms no other', async (text) => {
  const { files, jobs } = open();
  files.texts.set('state/jobs/1.json', text).set('state/jobs/running/1', '');
  jobs.takeOver(new Background(console));
  const id = await jobs.start('warm', {});
  await vi.advanceTimersByTimeAsync(6_000);
  const problems = [{ message: expect.stringContaining('state/jobs/1.json is damaged') }];
  expect(await jobs.list()).toMatchObject([
    { id, state: 'done' },
    { id: '1', state: 'cancelled', problems },
  ]);
  expect(await files.list('state/jobs/running')).toEqual([]);
});

test.for([undefined, '{"provi'])('a job whose needs are %j ends with a problem, not with success', async (text) => {
  const { files, jobs, warm } = open();
  const times = { startedAt: '2020-01-01', updatedAt: '2020-01-01' };
  const job = { id: '1', operation: 'warm', state: 'running', ...times, items: [], problems: [] };
  files.texts.set('state/jobs/1.json', JSON.stringify(job)).set('state/jobs/running/1', '');
  if (text) files.texts.set('state/jobs/needs/1.json', text);
  jobs.takeOver(new Background(console));
  await vi.advanceTimersByTimeAsync(6_000);
  const problems = [{ message: expect.stringContaining('missing or damaged') }];
  expect(await jobs.get('1')).toMatchObject({ state: 'done', problems });
  expect(warm).not.toHaveBeenCalled();
});
