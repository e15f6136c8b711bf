#!/usr/bin/env node
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { createProgram, runProgram } from './cli/program.ts';
import { processEnvironment } from './environment.ts';

// Otherwise the first request makes V8 optimize all of undici's HTTP parser, which takes 0.2 s of processor time.
setFlagsFromString('--wasm-tiering-budget=1000000000');

const { version } = JSON.parse(readFileSync(join(import.meta.dirname, '../package.json'), 'utf8'));

const hasSucceeded = await runProgram(createProgram(processEnvironment(version)), process.argv);
if (!hasSucceeded) process.exit(2); // also while a bucket is asked again
