import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { Metrics } from '../../src/common/metrics.ts';
import { startThreads, Workers } from '../../src/workers.ts';
import { atEnd, temporaryDirectory } from '../support/resources.ts';

const root = join(import.meta.dirname, '../..');
const file = join(temporaryDirectory(), 'tasks.mjs');
writeFileSync(
  file,
  `import { createRequire } from 'node:module';
  import '${root}/dist/worker.js';
  export const grow = () => { for (const all = []; ; ) all.push(new Array(10_000).fill(0)); };
  export const parse = (text) => createRequire('${root}/')('@cdktn/hcl2json').parse('main.tf', text);`,
);
const workers = new Workers(file, new Metrics(), startThreads, 64);
atEnd(() => workers.close());

test('a task ends at its memory limit, in JavaScript and in the HCL parser', async () => {
  await expect(workers.run('grow', '')).rejects.toThrow('more than 64 MiB of memory');
  await expect(workers.run('parse', `a = [${'1,'.repeat(480_000)}]`)).rejects.toThrow('more than 64 MiB of memory');
  expect(await workers.run('parse', 'a = 1')).toEqual({ a: 1 });
});
