import { expect, test, vi } from 'vitest';
import { Background } from '../../src/common/background.ts';
import { Metrics } from '../../src/common/metrics.ts';
import { DAY_MS } from '../../src/common/timing.ts';
import { Refresher } from '../../src/mirror/refresher.ts';
import { UsedLists } from '../../src/mirror/used-lists.ts';
import { inMemory } from '../../src/storage/metadata-store.ts';
import { pass, sleep, useFakeClock } from './clock.ts';

useFakeClock();

const FRESH_MS = 30_000;
const addressOf = (index: number, host = 'a.test') => `${host}/acme/p${index}`;

/** Two replicas that share their documents. Lists have just been fetched, and one with a lower number is used more. */
async function startReplicas(lists: string[], { requestsPerSecond = 1, followed = '', isSealed = () => false } = {}) {
  const metadataStore = inMemory();
  const listedAt = new Map(lists.map((address) => [address, Date.now()]));
  const asked: string[] = [];
  const expired = new Set<string>();
  const follow = vi.fn();
  const open = ({ address }) => ({
    listHost: { findTrouble: () => undefined, mayRefresh: () => true },
    findListedAt: async () => listedAt.get(address) ?? 0,
    refreshList: async () => {
      asked.push(address);
      await sleep(80);
      if (Date.now() - Number(listedAt.get(address)) > FRESH_MS) expired.add(address);
      listedAt.set(address, Date.now());
    },
  });
  const replicas = [new UsedLists(metadataStore), new UsedLists(metadataStore)];
  for (const [index, address] of lists.entries()) replicas[index % 2]?.note('provider', address, lists.length - index);
  for (const usedLists of [...replicas, ...replicas]) await usedLists.share();
  for (const usedLists of replicas) {
    const follower = { wants: (address: string) => address === followed, follow };
    const options = { freshMs: FRESH_MS, requestsPerSecond, isSealed, logger: { debug: vi.fn() } };
    const refresher = new Refresher({ usedLists, metadataStore, open, follower, metrics: new Metrics(), ...options });
    refresher.start(new Background(console));
    await pass(70);
  }
  return { asked, expired, follow };
}

const many = (count: number, host?: string) => Array.from({ length: count }, (_, index) => addressOf(index, host));

test('no list expires, and each is asked for once for both replicas', async () => {
  const { asked, expired } = await startReplicas(many(12));
  await pass(FRESH_MS - 1_000);
  expect([asked.toSorted(), expired]).toEqual([many(12).sort(), new Set()]);
});

test.for([1, 0.2, 10])('500 lists cost two replicas at most %d requests a second, most used first', async (rate) => {
  const { asked } = await startReplicas(many(500), { requestsPerSecond: rate });
  await pass(FRESH_MS / 2 + 10_000);
  expect(Math.abs(asked.length - 10 * rate)).toBeLessThanOrEqual(Math.max(1, rate / 2));
  expect(asked).toEqual(many(asked.length));
});

test('each registry has a budget of its own', async () => {
  const { expired, asked } = await startReplicas([...many(12), ...many(12, 'b.test')]);
  await pass(FRESH_MS);
  expect([new Set(asked).size, expired.size]).toEqual([24, 0]);
});

test.for([{ requestsPerSecond: 0 }, { isSealed: () => true }])('nothing is asked with %o', async (options) => {
  const { asked } = await startReplicas(many(5), options);
  await pass(FRESH_MS);
  expect(asked).toEqual([]);
});

test('a list that nobody has used for a day is left alone, unless it is followed', async () => {
  const { asked, follow } = await startReplicas(many(2), { followed: addressOf(1) });
  vi.setSystemTime(Date.now() + DAY_MS);
  await pass(1_000);
  expect(asked).toEqual([addressOf(1)]);
  expect(follow).toHaveBeenCalled();
});
