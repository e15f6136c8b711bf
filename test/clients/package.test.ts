import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { expectToServe } from '../support/installed.ts';
import { temporaryDirectory, testWith } from '../support/resources.ts';

const root = join(import.meta.dirname, '../..');
const { version, dependencies } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));

/** Copies what a clone has. Packing builds, which must not happen where other tests run the program. */
function copySources(): string {
  const copy = temporaryDirectory();
  const others = ['.git', 'node_modules', 'dist', 'data'].map((name) => join(root, name));
  cpSync(root, copy, { recursive: true, filter: (path) => !others.includes(path) });
  return copy;
}

testWith('terraform')('the npm package serves an init with its own files and the packages that it names', async () => {
  const [sources, directory] = [copySources(), temporaryDirectory()];
  symlinkSync(join(root, 'node_modules'), join(sources, 'node_modules'));
  execFileSync('npm', ['pack', '--silent', '--pack-destination', directory], { cwd: sources });
  execFileSync('tar', ['-xf', `larder-${version}.tgz`], { cwd: directory });
  for (const name of Object.keys(dependencies)) {
    const link = join(directory, 'node_modules', name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(join(root, 'node_modules', name), link);
  }
  await expectToServe(join(directory, 'package/dist/main.js'));
});

test('a global install that npm cannot build fails, and names the command that works', () => {
  const args = ['install', '--global', '--offline', '--prefix', temporaryDirectory(), copySources()];
  expect(() => execFileSync('npm', args, { stdio: 'pipe' })).toThrow('npm pack --silent GIT_URL');
});

test('the Helm chart installs this version', () => {
  expect(readFileSync(join(root, 'deploy/helm/larder/Chart.yaml'), 'utf8')).toContain(`\nappVersion: ${version}\n`);
});
