/** Runs before each test file. Files share their imports, so a hook in `resources.ts` would run for the first file only. */
import { afterAll } from 'vitest';
import { releaseAll } from './resources.ts';

afterAll(releaseAll);
