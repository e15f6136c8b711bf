/** The real mise lists and installs tools through the mirror, set up as docs/tools.md says. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject } from 'vitest';
import { GitHub, toolSettings } from '../support/github.ts';
import { startLarder } from '../support/larder.ts';
import { startRegistry } from '../support/registry.ts';
import { start, temporaryDirectory, testWith } from '../support/resources.ts';

const test = testWith('mise');

const registry = await startRegistry();
const github = new GitHub(registry);
const larder = await startLarder({
  registry,
  config: {
    tools: toolSettings(['terraform-docs', 'acme/deployer']),
    access: { anonymous: 'none', tokens: [{ name: 'ci', token: 'of-ci' }] },
  },
});

test.for([
  ['github:acme/deployer', 'acme/deployer', 'deployer'],
  ['aqua:terraform-docs/terraform-docs', 'terraform-docs', 'terraform-docs'],
])('mise finds the latest version of %s, and installs it', async ([name, tool, program]) => {
  for (const version of ['0.19.0', '0.20.0']) await github.tool(tool, version);
  await github.tool(tool, '0.21.0', { prerelease: true });
  const home = temporaryDirectory();
  writeFileSync(join(home, '.netrc'), 'machine localhost login token password of-ci\n', { mode: 0o600 });
  const hosts = ['github.com', 'api.github.com'].map((host) => [`https://${host}/`, `${larder.url}/tools/${host}/`]);
  const env = {
    PATH: process.env['PATH'],
    HOME: home,
    SSL_CERT_FILE: join(inject('identity'), 'ca.pem'),
    // All other hosts lead to the stand-in, which records the attempt.
    HTTPS_PROXY: registry.proxy,
    HTTP_PROXY: registry.proxy,
    NO_PROXY: 'localhost',
    CI: 'true', // no check for updates
    MISE_URL_REPLACEMENTS: JSON.stringify(Object.fromEntries(hosts)),
    MISE_USE_VERSIONS_HOST: 'false',
    MISE_GITHUB_ATTESTATIONS: 'false',
  };
  const before = registry.requests.length;
  const { exited, output } = start('mise', ['exec', `${name}@latest`, '--', program], { cwd: home, env });
  expect(await exited, output()).toBe(0);
  expect(output()).toMatch(new RegExp(`^${program} 0\\.20\\.0$`, 'm'));
  expect(registry.requests.slice(before).filter(({ via }) => !via)).toEqual([]);
});
