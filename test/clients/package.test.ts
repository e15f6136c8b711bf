/** Building Larder from its sources. test/recipes/release.test.ts makes a whole release, and installs its files. */
import { execFileSync, spawnSync } from 'node:child_process';
import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { copySources, expectToServe } from '../support/installed.ts';
import { ROOT, readBlocks } from '../support/manual.ts';
import { start, temporaryDirectory, testWith } from '../support/resources.ts';

const read = (path: string) => readFileSync(join(ROOT, path), 'utf8');
const { version } = JSON.parse(read('package.json'));

testWith('terraform')('a global install from a git URL serves an init', { timeout: 600_000 }, async () => {
  const [repository, prefix] = [copySources(), temporaryDirectory()];
  const identity = '-c user.name=Test -c user.email=test@example.test -c commit.gpgsign=false';
  execFileSync('sh', ['-ec', `git init -q; git add .; git ${identity} commit -qm Sources`], { cwd: repository });
  const [{ text }] = readBlocks('docs/installing.md', 'From a git URL');
  // git clones the page's URL from that repository.
  const gitConfig = join(temporaryDirectory(), 'config');
  writeFileSync(gitConfig, `[url "file://${repository}"]\ninsteadOf = ${/https:\S+/.exec(text)}\n`);
  const { exited, output } = start('sh', ['-ec', text], {
    cwd: temporaryDirectory(),
    env: { ...process.env, GIT_CONFIG_GLOBAL: gitConfig, npm_config_prefix: prefix, npm_config_prefer_offline: 'true' },
  });
  expect(await exited, output()).toBe(0);
  expect(output()).not.toContain('warn tar');
  await expectToServe(join(prefix, 'bin/larder'));
});

test('a global install of a checkout without its packages fails, and names the command to run first', () => {
  const args = ['install', '--global', '--offline', '--prefix', temporaryDirectory(), copySources()];
  expect(() => execFileSync('npm', args, { stdio: 'pipe' })).toThrow('Run npm ci --include=dev first');
});

test('the Helm chart, the lock file and docs/installing.md have this version', () => {
  expect(new Set(read('docs/installing.md').match(/\b\d+\.\d+\.\d+\b/g))).toEqual(new Set([version]));
  expect(parse(read('deploy/helm/larder/Chart.yaml'))).toMatchObject({ version, appVersion: version });
  expect(JSON.parse(read('package-lock.json'))).toMatchObject({ version, packages: { '': { version } } });
});

describe('npm run release', () => {
  /** Runs the script where PATH has only these programs, each of which fails. */
  function release(programs: string[], args: string[], chartVersion = version) {
    const [cwd, PATH] = [temporaryDirectory(), temporaryDirectory()];
    for (const name of programs) writeFileSync(join(PATH, name), '#!/bin/sh\nexit 3\n', { mode: 0o755 });
    mkdirSync(join(cwd, 'deploy/helm/larder'), { recursive: true });
    writeFileSync(join(cwd, 'deploy/helm/larder/Chart.yaml'), `version: ${chartVersion}\nappVersion: ${version}\n`);
    writeFileSync(join(cwd, 'package.json'), read('package.json'));
    const script = join(ROOT, 'scripts/release.js');
    const { status, stderr } = spawnSync(process.execPath, [script, ...args], { cwd, env: { PATH }, encoding: 'utf8' });
    return { status, stderr, hasChecksums: existsSync(join(cwd, 'release/SHA256SUMS')) };
  }
  const failure = (message: string) => ({ status: 1, stderr: expect.stringContaining(message), hasChecksums: false });

  test.for([
    ['not found on PATH: helm (for the chart); docker, podman or buildah (for the image).', [], []],
    ['not found on PATH: helm (for the chart).', ['podman'], []],
    ['not found on PATH: buildah (for the image).', ['helm', 'docker'], ['--builder', 'buildah']],
    ['--builder is kaniko, but must be docker, podman or buildah', ['helm'], ['--builder', 'kaniko']],
    [`the tag is v0.0.1, but package.json has version ${version}`, ['helm', 'docker'], ['--tag', 'v0.0.1']],
    ['the CA file absent.pem does not exist', ['helm', 'docker'], ['--ca', 'absent.pem']],
    ['helm package failed (exit code 3)', ['helm', 'docker'], []],
  ])('stops with: %s', ([message, programs, args]) => {
    expect(release(programs, args)).toEqual(failure(message));
  });

  test('stops when the chart has another version', () => {
    expect(release(['helm', 'docker'], [], '0.0.1')).toEqual(failure(`Set "version: ${version}"`));
  });
});

testWith('actionlint', 'shellcheck').for([
  ['release.yml', 'npm run release -- --tag "$GITHUB_REF_NAME"'],
  ['test.yml', '.ci/run'],
])('the workflow %s passes actionlint, and runs %s', ([name, command]) => {
  const path = `.github/workflows/${name}`;
  const { status, stdout, stderr } = spawnSync('actionlint', [path], { cwd: ROOT, encoding: 'utf8' });
  expect(status, stdout + stderr).toBe(0);
  const steps = Object.values(parse(read(path)).jobs).flatMap((job) => job.steps);
  expect(steps).toContainEqual({ run: command });
});
