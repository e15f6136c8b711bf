import { defineConfig } from 'vitest/config';
import { shared } from '../../vitest.config.ts';

export default defineConfig({
  test: { include: ['test/screenshot/screenshot.ts'], ...shared, testTimeout: 180_000, hookTimeout: 60_000 },
});
