import { setImmediate as settle } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { nextRunOf, SingleFlight, Turns } from '../../src/common/async.ts';

/** Work whose runs the test ends by hand. */
function controlled() {
  const runs = [];
  const work = () => new Promise<string>((resolve, reject) => runs.push({ resolve, reject }));
  return { runs, work };
}

test('callers with one key share a run, and a failed run is not remembered', async () => {
  const { runs, work } = controlled();
  const flights = new SingleFlight<string>();
  const results = Promise.allSettled([flights.run('a', work), flights.run('a', work), flights.run('b', work)]);
  expect(runs).toHaveLength(2);
  runs[0].reject('broken');
  runs[1].resolve('b');
  expect((await results).map(({ status }) => status)).toEqual(['rejected', 'rejected', 'fulfilled']);
  const again = flights.run('a', work);
  runs[2].resolve('mended');
  expect(await again).toBe('mended');
});

test('work for one key takes turns, also after a failure, while other keys do not wait', async () => {
  const { runs, work } = controlled();
  const turns = new Turns();
  const first = turns.run('a', work).catch((reason) => reason);
  const second = turns.run('a', work);
  expect(await turns.run('b', async () => 'b')).toBe('b');
  expect(runs).toHaveLength(1);
  runs[0].reject('broken');
  expect(await first).toBe('broken');
  const third = turns.run('a', work);
  await settle();
  expect(runs).toHaveLength(2);
  runs[1].resolve('second');
  await settle();
  runs[2].resolve('third');
  expect([await second, await third]).toEqual(['second', 'third']);
});

test('all who call during a run share the next one, and never get the result of the one under way', async () => {
  const { runs, work } = controlled();
  const read = nextRunOf(work);
  const first = read().catch((reason) => reason);
  await settle();
  const later = Promise.all([read(), read()]);
  await settle();
  expect(runs).toHaveLength(1);
  runs[0].reject('broken');
  await settle();
  runs[1].resolve('new');
  expect([await first, await later, runs.length]).toEqual(['broken', ['new', 'new'], 2]);
});
