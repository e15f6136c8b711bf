import { expect, test } from 'vitest';
import { ProcessLimit } from '../../src/kinds/repositories/process-limit.ts';
import { pass, sleep, useFakeClock } from './clock.ts';

useFakeClock();

test.for([
  ['git is slow', 60_000, 0, 32],
  ['clients read nothing', 0, 60_000, 40],
  ['clients read slowly', 0, 600, 40],
] as const)('the number of git processes for 40 clients when %s', async ([, gitMs, clientMs, expected]) => {
  const limit = new ProcessLimit();
  let started = 0;
  async function* git() {
    started += 1;
    for (;;) yield await sleep(gitMs).then(() => Buffer.alloc(1));
  }
  const read = async (output) => {
    for await (const _ of output) await sleep(clientMs);
  };
  for (let client = 0; client < 40; client += 1) void limit.run(git(), read);
  await pass(1_100);
  expect(started).toBe(expected);
});
