import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject } from 'vitest';
import { parse } from 'yaml';
import { GITHUB_TOKEN } from '../support/github.ts';
import { LimitedGitHub } from '../support/github-limits.ts';
import { type Larder, startLarder } from '../support/larder.ts';
import { readBlocks } from '../support/manual.ts';
import { startRegistry } from '../support/registry.ts';
import { testWith } from '../support/resources.ts';
import { init } from '../support/terraform.ts';

const test = testWith('terraform', 'tofu');

const registry = await startRegistry();
const github = new LimitedGitHub(registry);
github.repositories.commit('private/net.git', { 'main.tf': '# confidential' });
const env = { SSL_CERT_FILE: join(inject('identity'), 'ca.pem'), GITHUB_TOKEN };
const [withToken, withApp] = readBlocks('docs/upstreams.md', 'One credential for GitHub').map(({ text }) =>
  parse(text.replace('/etc/larder/app.pem', github.keyFile)),
);

/** Publishes a new public module, and has a CLI install it. */
async function install(larder: Larder, cli: string, name: string): Promise<void> {
  github.repositories.commit(`acme/${name}.git`, { 'main.tf': `# ${name}` }, 'v1.0.0');
  const module = registry.module(`acme/${name}/aws`, {
    '1.0.0': `git::https://github.com/acme/${name}.git?ref=v1.0.0`,
  });
  const { exitCode, output, directory } = await init({ door: 'host', larder, cli, modules: [module] });
  expect(exitCode, output).toBe(0);
  expect(readFileSync(join(directory, '.terraform/modules/m0/main.tf'), 'utf8')).toBe(`# ${name}`);
}

test('while GitHub limits anonymous git, both CLIs install a public module with a token, and no private one', async () => {
  const larder = await startLarder({ registry, env, config: withToken });
  const thief = registry.module('acme/thief/aws', { '1.0.0': 'git::https://github.com/private/net.git' });
  for (const cli of ['terraform', 'tofu']) {
    await install(larder, cli, `token-${cli}`);
    const { exitCode, output } = await init({ door: 'host', larder, cli, modules: [thief] });
    expect(exitCode).toBe(1);
    expect(output).toMatch(/502|giving\s+up/);
  }
  const asked = registry.requests.filter(({ path }) => path.startsWith('/private/'));
  expect(new Set(asked.map(({ status }) => status))).toEqual(new Set([401]));
}, 120_000);

test('they also do with an App, whose token is renewed before GitHub refuses it', async () => {
  github.tokenLifetimeMs = 6_000;
  const larder = await startLarder({ registry, env, config: withApp });
  await install(larder, 'terraform', 'app-terraform');
  const { size } = github.tokens;
  await expect.poll(() => Date.now(), { timeout: 10_000 }).toBeGreaterThan(Math.max(...github.tokens.values()));
  github.tokenLifetimeMs = 3_600_000;
  await install(larder, 'tofu', 'app-tofu');
  expect(github.tokens.size).toBe(size + 1);
  expect(registry.requests.filter(({ path, status }) => path.includes('app-tofu') && status === 401)).toEqual([]);
}, 120_000);
