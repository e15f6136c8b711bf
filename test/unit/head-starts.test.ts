import { expect, test, vi } from 'vitest';
import { HeadStarts } from '../../src/cache/head-starts.ts';
import { pass, useFakeClock } from './clock.ts';

useFakeClock();

function create() {
  const drop = vi.fn();
  const work = vi.fn(async (_signal: AbortSignal) => 'result');
  return { drop, work, headStarts: new HeadStarts<string>({ holdMs: 5_000, limit: 2, drop }) };
}

test('what a client takes in time is its own', async () => {
  const { headStarts, work, drop } = create();
  headStarts.begin('a', work);
  headStarts.begin('a', work);
  await pass(4_900);
  expect([await headStarts.take('a'), headStarts.take('a')]).toEqual(['result', undefined]);
  await pass(60_000);
  expect([work.mock.calls.map(([signal]) => signal.aborted), drop.mock.calls]).toEqual([[false], []]);
});

test('what nobody takes is dropped, and not begun again for an hour', async () => {
  const { headStarts, work, drop } = create();
  headStarts.begin('a', work);
  await pass(5_000);
  headStarts.begin('a', work);
  expect([work.mock.calls.map(([signal]) => signal.aborted), drop.mock.calls]).toEqual([[true], [['result']]]);
  expect(headStarts.take('a')).toBeUndefined();
  await pass(3_600_000);
  headStarts.begin('a', work);
  expect(work).toHaveBeenCalledTimes(2);
});

test('a failure is not passed to a client that comes later', async () => {
  const { headStarts } = create();
  headStarts.begin('a', () => Promise.reject(new Error('reset')));
  await pass(0);
  expect(headStarts.take('a')).toBeUndefined();
});

test('only so many run at the same time', () => {
  const { headStarts, work } = create();
  for (const key of 'abcdef') headStarts.begin(key, work);
  expect(work).toHaveBeenCalledTimes(2);
});
