import { defineConfig } from 'vitest/config';

/** The tests that run the built program, or other programs. */
const withPrograms = {
  globalSetup: 'test/support/setup.ts',
  // These end a test that hangs. How fast something is belongs in bench/.
  testTimeout: 120_000,
  hookTimeout: 120_000,
  expect: { poll: { timeout: 15_000 } },
};

const unit = ['test/unit/**/*.test.ts', 'test/architecture.test.ts'];
/** Tables that try every case with the built program, and the longest journeys. They would take `npm test` past 10 minutes. */
const slow = [
  'test/differential/*.test.ts',
  'test/e2e/{egress,faults,kill,state,weekly-exports}.test.ts',
  'test/e2e/{bad-days,bucket-requests,carry,chain,doctor,downloads,fleet,login,oci,redis,repositories}.test.ts',
  'test/e2e/own-modules*.test.ts',
  'test/e2e/tools-*.test.ts',
  'test/freeze/{generated,inputs,limits}.test.ts',
  'test/ui/*.test.ts',
  'test/upgrade/store.test.ts',
];
/** They run what the manual and deploy/ publish, with programs that are slow to start. */
const recipes = ['test/recipes/**/*.test.ts'];

export default defineConfig({
  test: {
    maxWorkers: 3,
    projects: [
      { test: { name: 'unit', include: unit } },
      {
        test: {
          name: 'server',
          include: ['test/**/*.test.ts'],
          exclude: [...unit, ...slow, ...recipes],
          ...withPrograms,
        },
      },
      { test: { name: 'slow', include: slow, ...withPrograms } },
      { test: { name: 'recipes', include: recipes, ...withPrograms } },
    ],
  },
});
