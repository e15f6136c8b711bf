/** Runs before each test file. Files share their imports, so a hook in `resources.ts` would run for the first file only. */
import { setFlagsFromString } from 'node:v8';
import { afterAll } from 'vitest';
import { releaseAll } from './resources.ts';

setFlagsFromString('--wasm-tiering-budget=1000000000'); // as in src/main.ts
afterAll(releaseAll);
