import { expect, test, vi } from 'vitest';
import { LarderError } from '../../src/common/errors.ts';
import { inMemory } from '../../src/storage/metadata-store.ts';
import { Follower } from '../../src/warm/follow.ts';
import { pass, useFakeClock } from './clock.ts';

useFakeClock();

const address = 'registry.test/acme/widget';
const platforms = ['darwin_arm64', 'linux_amd64'];
const [OLD, NEW] = ['1.0.0', '1.1.0'].map((version) => ({ version, platforms }));
const START = ['warm', { providers: [`${address} 1.1.0`], platforms }];
const endedWith = (...states: string[]) => ({ state: 'done', problems: [], items: states.map((state) => ({ state })) });

/** Returns a follower that has just started a job for the new release. */
async function startFollowing() {
  const list = { versions: [OLD, NEW], stored: [OLD], newcomers: ['1.1.0'] };
  const world = { job: { state: 'running' } as object | undefined, list };
  const jobs = {
    start: vi.fn(async () => 'job'),
    retry: vi.fn(),
    get: async (id: string) => (world.job ? { id, ...world.job } : Promise.reject(new LarderError('NOT_FOUND', id))),
  };
  const open = () => ({ versions: async () => ({ value: world.list }) });
  const logger = { info: vi.fn(), warn: expect.unreachable };
  const follower = new Follower([address], { open, jobs, metadataStore: inMemory(), logger } as never);
  const lookAfter = async (minutes: number) => {
    await pass(minutes * 60_000);
    follower.follow({ kind: 'provider', address, count: 1, lastAt: Date.now() });
    await pass(0);
  };
  await lookAfter(0);
  expect(jobs.start.mock.calls).toEqual([START]);
  return { world, jobs, lookAfter };
}

test('a job that has stored only one of two platforms is tried again every 10 minutes', async () => {
  const { world, jobs, lookAfter } = await startFollowing();
  world.job = endedWith('failed', 'stored');
  world.list = { ...world.list, stored: [OLD, { ...NEW, platforms: ['linux_amd64'] }], newcomers: [] };
  const retries: number[] = [];
  for (const minutes of [5, 5, 5, 5]) retries.push(await lookAfter(minutes).then(() => jobs.retry.mock.calls.length));
  expect(retries).toEqual([0, 1, 1, 2]);
});

test('a failed job that newer jobs have pushed out is started again', async () => {
  const { world, jobs, lookAfter } = await startFollowing();
  world.job = undefined;
  await lookAfter(10);
  expect(jobs.start.mock.calls).toEqual([START, START]);
});

test.for([endedWith('stored', 'stored'), { ...endedWith('failed'), state: 'cancelled' }])(
  'a release that is not stored is not fetched again once its job was $state',
  async (job) => {
    const { world, jobs, lookAfter } = await startFollowing();
    world.job = job;
    await lookAfter(3);
    world.job = undefined;
    await lookAfter(60);
    expect([jobs.start.mock.calls.length, jobs.retry.mock.calls.length]).toEqual([1, 0]);
  },
);

test('the job of a release that is no longer offered is not tried again', async () => {
  const { world, jobs, lookAfter } = await startFollowing();
  world.job = endedWith('failed', 'failed');
  world.list = { versions: [OLD], stored: [OLD], newcomers: [] };
  await lookAfter(60);
  expect(jobs.retry).not.toHaveBeenCalled();
});

test('the new release of a tool is fetched, and not a later one that GitHub marks as a prerelease', async () => {
  const tool = 'github.com/acme/deployer';
  const versions = [OLD, NEW, { version: '1.2.0', platforms, isPrerelease: true }];
  const open = () => ({
    versions: async () => ({ value: { versions, stored: [OLD], newcomers: ['1.1.0', '1.2.0'] } }),
  });
  const jobs = { start: vi.fn(async () => 'job') };
  const logger = { info: vi.fn(), warn: expect.unreachable };
  const follower = new Follower([tool], { open, jobs, metadataStore: inMemory(), logger } as never);
  follower.follow({ kind: 'tool', address: tool, count: 1, lastAt: Date.now() });
  await pass(0);
  expect(jobs.start.mock.calls).toEqual([['warm', { tools: [`${tool} 1.1.0`], platforms }]]);
});

test('of a CLI, only the editions that are stored are followed', async () => {
  const vault = 'releases.hashicorp.com/hashicorp/vault';
  const newcomers = ['1.1.0', '1.1.0+ent', '1.1.0+ent.hsm'];
  const stored = [OLD, { ...OLD, version: '1.0.0+ent' }];
  const list = { versions: [...stored, ...newcomers.map((version) => ({ version, platforms }))], stored, newcomers };
  const start = vi.fn(async () => 'job');
  const open = () => ({ versions: async () => ({ value: list }) });
  const logger = { info: vi.fn(), warn: expect.unreachable };
  const follower = new Follower([vault], { open, jobs: { start }, metadataStore: inMemory(), logger } as never);
  follower.follow({ kind: 'provider', address: vault, count: 1, lastAt: Date.now() });
  await pass(0);
  expect(start.mock.calls.flatMap(([, { providers }]) => providers)).toEqual([`${vault} 1.1.0`, `${vault} 1.1.0+ent`]);
});
