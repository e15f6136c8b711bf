import { expect, test, vi } from 'vitest';
import { Background } from '../../src/common/background.ts';
import { Jobs, jobSchema } from '../../src/jobs/jobs.ts';
import { nameItem } from '../../src/terraform/needs.ts';
import { MemoryFiles } from '../support/memory-files.ts';
import { silentLogger } from '../support/parts.ts';
import { useFakeClock } from './clock.ts';

useFakeClock();

function open() {
  const files = new MemoryFiles();
  const warm = vi.fn(async () => {});
  return { files, warm, jobs: new Jobs(files, silentLogger(), { warm, verify: warm }, async () => ({})) };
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

test('a job is named by the fields of its items', async () => {
  const { jobs, warm } = open();
  const aws = { kind: 'provider', address: 'registry.example.test/acme/aws', version: '5.1.0' } as const;
  const items = [
    nameItem({ ...aws, platform: 'linux_amd64' }),
    nameItem({ ...aws, platform: 'darwin_arm64' }),
    nameItem({ kind: 'repository', address: 'git.example.test/acme/net', ref: 'release_1' }),
    nameItem({ kind: 'module', address: 'registry.example.test/acme/dns/aws', constraints: ['~> 1.0'] }),
  ];
  warm.mockImplementation(async (_needs, job) => {
    job.items = items.map((item) => ({ ...item, state: 'stored' }));
  });
  const id = await jobs.start('warm', {});
  await vi.advanceTimersByTimeAsync(2_000);
  expect((await jobs.get(id)).name).toBe('acme/aws 5.1.0, acme/net release_1, acme/dns/aws ~> 1.0');
});

test('a job of 0.3, whose items have only names, is shown and can be retried', async () => {
  const { files, jobs, warm } = open();
  const items = [{ item: 'registry.example.test/acme/aws 5.1.0 linux_amd64', state: 'failed', reason: 'no answer' }];
  const times = { startedAt: '2020-01-01T00:00:00.000Z', updatedAt: '2020-01-01T00:00:01.000Z' };
  const job = { id: '1', operation: 'warm', name: 'acme/aws 5.1.0', state: 'done', ...times, items, problems: [] };
  files.texts.set('state/jobs/1.json', JSON.stringify(job)).set('state/jobs/needs/1.json', '{}');
  expect(jobSchema.parse(await jobs.get('1'))).toEqual(job);
  await jobs.retry('1');
  await vi.advanceTimersByTimeAsync(2_000);
  expect(warm).toHaveBeenCalledOnce();
  expect(await jobs.get('1')).toMatchObject({ name: items[0].item, state: 'done' });
});

test('clients have at most 16 running jobs, and operators any number', async () => {
  const { jobs, warm } = open();
  warm.mockImplementation(() => new Promise((resolve) => setTimeout(resolve, 5_000)));
  const startAsClient = () => jobs.start('warm', {}, { startedBy: { name: 'ci', addresses: ['*'] } });
  for (let count = 0; count < 16; count += 1) await startAsClient();
  await expect(startAsClient()).rejects.toThrow('at the limit of 16');
  await jobs.start('warm', {});
  await vi.advanceTimersByTimeAsync(7_000);
  await startAsClient();
  expect(await jobs.list()).toHaveLength(18);
});
