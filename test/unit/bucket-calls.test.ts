import { expect, test, vi } from 'vitest';
import { callWithRetries } from '../../src/storage/bucket-calls.ts';
import { bucketError } from '../../src/storage/bucket-client.ts';
import { useFakeClock } from './clock.ts';

useFakeClock();

const failure = (httpStatusCode: number, name: string) => () =>
  Promise.reject(Object.assign(new Error(name), { name, Code: name, $metadata: { httpStatusCode } }));
const lost = () => new Promise(() => {});
const after = (ms: number) => () => new Promise((resolve) => setTimeout(resolve, ms, 'answer'));
const [slowDown, denied] = [failure(503, 'SlowDown'), failure(403, 'AccessDenied')];

/** The last step is repeated. Returns the answer or the error's message, and the signal of each request. */
async function call(steps: (() => Promise<unknown>)[], isTransfer = false) {
  const signals: AbortSignal[] = [];
  const request = ({ abortSignal }) => (steps[signals.push(abortSignal) - 1] ?? steps.at(-1))();
  const outcome = callWithRetries(request, 7_000, isTransfer).catch(({ message }) => message);
  await vi.advanceTimersByTimeAsync(8_000);
  return { outcome: await outcome, signals };
}

test.for([
  ['two lost requests', [lost, lost, after(10)], 'answer', 3],
  ['a bucket that is slow for all', [after(5_000)], 'answer', 3],
  ['a broken connection', [() => Promise.reject(new Error('reset')), after(10)], 'answer', 2],
  ['SlowDown, three times', [slowDown, slowDown, slowDown, after(10)], 'answer', 4],
  ['a slow write that its repetition meets', [after(2_500), failure(409, 'Conflict')], 'answer', 2],
  ['a refusal', [denied], 'AccessDenied', 1],
  ['an outage', [failure(500, 'InternalError')], 'InternalError', 3],
  ['silence', [lost], 'no answer within 7 s', 3],
])('%s', async ([, steps, expected, requests]) => {
  const { outcome, signals } = await call(steps);
  expect([outcome, signals.length]).toEqual([expected, requests]);
  // All others are ended, so that no write arrives late.
  expect(signals.filter(({ aborted }) => !aborted)).toHaveLength(expected === 'answer' ? 1 : 0);
});

test.for([false, true])('a key that takes one write a second is written at the second attempt', async (isTransfer) => {
  const writtenAt = Date.now();
  const write = () => (Date.now() - writtenAt < 1_000 ? failure(429, 'TooManyRequests')() : after(10)());
  expect(await call([write], isTransfer)).toMatchObject({ outcome: 'answer', signals: { length: 2 } });
});

test('a transfer that takes long gets no second one beside it', async () => {
  expect(await call([after(5_000)], true)).toMatchObject({ outcome: 'answer', signals: { length: 1 } });
});

test.for([
  [new Error('no answer within 6 s'), 'the bucket is up'],
  [{ code: 'ECONNREFUSED' }, 'the bucket is up'],
  [{ $metadata: { httpStatusCode: 503 } }, 'the bucket is up'],
  [{ Code: 'InvalidAccessKeyId', $metadata: { httpStatusCode: 403 } }, 'credentials'],
  [new Error('Could not load credentials from any providers'), 'credentials'],
])('credentials are not blamed for a bucket that is down: %#', ([cause, hint]) => {
  expect(bucketError('larder', cause).hint).toContain(hint);
});
