#!/usr/bin/env node
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { createProgram, runProgram } from './cli/program.ts';
import { processEnvironment } from './common/environment.ts';

const { version } = JSON.parse(readFileSync(join(import.meta.dirname, '../package.json'), 'utf8'));

const hasSucceeded = await runProgram(createProgram(processEnvironment(version)), process.argv);
if (!hasSucceeded) process.exit(2); // also while a bucket is asked again
