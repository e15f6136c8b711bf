import { defineConfig } from 'vitest/config';
import { shared } from '../vitest.config.ts';
import { describeRun } from './run.ts';

export default defineConfig({
  test: {
    include: ['bench/*.bench.ts'],
    ...shared,
    provide: { run: describeRun() },
    fileParallelism: false,
    testTimeout: 1_800_000,
    hookTimeout: 60_000,
  },
});
