#!/usr/bin/env node
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setFlagsFromString } from 'node:v8';
import { printError } from './cli/print.ts';
import { createProgram } from './cli/program.ts';
import { explain, ProblemList } from './errors.ts';

// Otherwise the first request makes V8 optimize all of undici's HTTP parser, which takes 0.2 s of processor time.
setFlagsFromString('--wasm-tiering-budget=1000000000');

const { version } = JSON.parse(readFileSync(join(import.meta.dirname, '../package.json'), 'utf8'));

try {
  await createProgram(version).parseAsync();
} catch (error) {
  printError(describe(error as NodeJS.ErrnoException));
  process.exit(2); // also while a bucket is asked again
}

function describe(error: NodeJS.ErrnoException): string[] {
  if (error instanceof ProblemList) return [`larder: ${error.title}`, ...error.problems.map((line) => `  ${line}`)];
  // An error without a code is a fault of the program, whose report needs the stack.
  const frames = error.code
    ? []
    : (error.stack
        ?.split(error.message)
        .at(-1)
        ?.match(/^ +at .*/gm) ?? []);
  return [`larder: ${explain(error)}`, ...frames];
}
