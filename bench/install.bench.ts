import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { test } from 'vitest';
import { expectToServe } from '../test/support/installed.ts';
import { temporaryDirectory } from '../test/support/resources.ts';
import { recordUnder, report, seconds } from './figures.ts';
import { shell } from './shell.ts';

// These install the last commit. They are not among the tests, because npm needs its registry.
recordUnder('Installing');

const url = `git+${pathToFileURL(join(import.meta.dirname, '..'))}`;

test.for([
  ['npm install GIT_URL', 'npm install --prefix . "$1"', 'node_modules/.bin/larder'],
  [
    'npm pack GIT_URL` and `npm install --global',
    'npm install --global --prefix . "./$(npm pack --silent "$1")"',
    'bin/larder',
  ],
] as const)('%s', async ([name, script, program]) => {
  const cwd = temporaryDirectory();
  const env = { ...process.env, npm_config_prefer_offline: 'true', npm_config_audit: 'false' };
  const elapsed = await seconds(async () => {
    await shell(script, [url], { cwd, env });
    await expectToServe(join(cwd, program));
  });
  report(`\`${name}\`, s`, [elapsed]);
});
