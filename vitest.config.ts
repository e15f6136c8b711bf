import { defineConfig } from 'vitest/config';

/** What all tests share, the benchmarks and the soak test too. */
export const shared = {
  globalSetup: 'test/support/setup.ts',
  setupFiles: 'test/support/each-file.ts',
};

const withServers = {
  ...shared,
  // All cores are busy with tests, so helper threads of the garbage collector only add work.
  execArgv: ['--single-threaded-gc'],
  // A worker starts git thousands of times, and each start costs more the more memory pages the worker has.
  env: { GLIBC_TUNABLES: 'glibc.malloc.hugetlb=1:glibc.malloc.arena_max=1' },
  // These end a test that hangs. How fast something is belongs in bench/.
  testTimeout: 120_000,
  hookTimeout: 120_000,
  expect: { poll: { timeout: 15_000 } },
};

/**
 * This file checks that Larder meets its real deadline for a registry while a dozen requests run at once. It runs after
 * the other files, because their programs can take so much of the processor that Larder misses the deadline.
 */
const BUCKET_FAULTS = 'test/clients/bucket-faults.test.ts';

/** A test's folder says what it needs; see "Tests" in docs/architecture.md. */
const projects = [
  { name: 'checks', include: ['test/checks.test.ts'], testTimeout: 300_000 },
  {
    name: 'unit',
    include: ['test/unit/**/*.test.ts'],
    setupFiles: shared.setupFiles,
    isolate: false,
    testTimeout: 30_000,
  },
  {
    name: 'mirror',
    include: ['test/mirror/**/*.test.ts', 'test/clients/journeys/*.test.ts'],
    ...withServers,
    isolate: false,
  },
  {
    name: 'clients',
    include: ['test/clients/**/*.test.ts'],
    exclude: ['test/clients/journeys', BUCKET_FAULTS],
    ...withServers,
  },
  { name: 'bucket-faults', include: [BUCKET_FAULTS], sequence: { groupOrder: 1 }, ...withServers },
  { name: 'recipes', include: ['test/recipes/**/*.test.ts'], ...withServers },
];

export default defineConfig({
  test: {
    maxWorkers: 3,
    reporters: ['default', './test/support/summary.ts'],
    projects: projects.map((test) => ({ test: { ...test, experimental: { fsModuleCache: true } } })),
    coverage: { include: ['src/{mirror,cache,policy,kinds}/**'] },
  },
});
