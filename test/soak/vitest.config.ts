import { defineConfig } from 'vitest/config';
import { shared } from '../../vitest.config.ts';

export default defineConfig({ test: { include: ['test/soak/*.soak.ts'], ...shared } });
