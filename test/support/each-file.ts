/** Runs before each test file. Files share their imports, so a hook in `resources.ts` would run for the first file only. */
import { afterAll, afterEach } from 'vitest';
import { loopbackGuard } from './loopback-only.ts';
import { releaseAll } from './resources.ts';

afterEach(() => loopbackGuard.requireNoneRefused());
afterAll(async () => {
  await releaseAll();
  loopbackGuard.requireNoneRefused();
});
