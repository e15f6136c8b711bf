#!/usr/bin/env node
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { createProgram } from './cli/program.ts';
import { explain } from './errors.ts';

// Otherwise the first request makes V8 optimize all of undici's HTTP parser, which takes 0.2 s of processor time.
setFlagsFromString('--wasm-tiering-budget=1000000000');

const { version } = JSON.parse(readFileSync(join(import.meta.dirname, '../package.json'), 'utf8'));

try {
  await createProgram(version).parseAsync();
} catch (error) {
  if (!(error as { code?: string }).code) throw error;
  console.error(`larder: ${explain(error)}`); // such as a data directory that cannot be written
  process.exit(2); // also while a bucket is asked again
}
