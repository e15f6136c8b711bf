/** Compose adds the proxy of Docker's config.json only under names that the service does not have, even without a value. */
import { execFileSync } from 'node:child_process';
import { expect } from 'vitest';
import { ROOT } from '../support/manual.ts';
import { temporaryDirectory, testWith } from '../support/resources.ts';

const PROXY = 'http://me:pa$word@proxy.corp.example:3128';

testWith('docker-compose').for([
  [{}, {}],
  [{ HTTPS_PROXY: PROXY }, { HTTPS_PROXY: PROXY, https_proxy: PROXY }],
  [{ http_proxy: PROXY }, { http_proxy: PROXY }],
])('docker-compose.yml passes on only the proxy variables that are set: %j', ([variables, forBuild]) => {
  const env = { PATH: process.env['PATH'], HOME: temporaryDirectory(), ...variables };
  const args = ['--env-file', '/dev/null', 'config', '--format', 'json'];
  // Compose prints a dollar sign twice.
  const config = `${execFileSync('docker-compose', args, { cwd: ROOT, env })}`.replaceAll('$$', '$');
  const { environment, build } = JSON.parse(config).services.larder;
  const proxies = (all = {}) =>
    Object.fromEntries(Object.entries(all).filter(([name]) => /^(?:https?|no)_proxy$/i.test(name)));
  expect(proxies(environment)).toEqual(variables);
  expect(proxies(build.args)).toEqual(forBuild);
});
