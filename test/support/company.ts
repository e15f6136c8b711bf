/** The company of docs/production.md, for the tests that follow that page. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, vi } from 'vitest';
import { GitRepositories } from './git-host.ts';
import { CHECKOUT, type Machine, startMachine } from './machine.ts';
import { readBlocks } from './manual.ts';
import { publishIssuer, startProvider } from './oidc.ts';
import { startRegistry } from './registry.ts';
import { atEnd } from './resources.ts';
import { zip } from './zip.ts';

export const PAGE = 'docs/production.md';
export const ACCESS_PAGE = 'docs/access.md';
export const PUBLIC_URL = 'https://larder.corp.example';

/**
 * Starts an empty machine in a network with a sign-in provider, where only a proxy leads to the internet.
 * @param publicUrls for which the provider knows the redirect URI
 */
export async function startCompany(publicUrls = [PUBLIC_URL]) {
  const [machine, registry] = [await startMachine(), await startRegistry()];
  await machine.addServer('proxy.corp.example', '10.0.0.30', 3128, Number(new URL(registry.proxy).port));
  await startProvider(publicUrls, {
    name: 'https://sso.corp.example',
    clientSecret: 'the-secret-of-the-client',
    onListening: (port) => machine.addServer('sso.corp.example', '10.0.0.20', 443, port),
  });
  const github = await publishIssuer(registry, 'https://token.actions.githubusercontent.com');

  const provider = registry.provider('registry.opentofu.org/acme/widget');
  registry.provider('registry.terraform.io/acme/widget');
  const source = registry.serve('https://files.example.test/net.zip', zip({ 'main.tf': '' }));
  const repositories = new GitRepositories();
  atEnd(() => repositories.remove());
  repositories.commit('acme/dns.git', { 'main.tf': '' }, 'v1');
  registry.on(' github.com/acme/', repositories.serve);
  const module = {
    net: { source: registry.module('registry.opentofu.org/acme/net/aws', { '1.0.0': source }) },
    dns: {
      source: registry.module('registry.opentofu.org/acme/dns/aws', {
        '1.0.0': 'git::https://github.com/acme/dns?ref=v1',
      }),
    },
  };
  for (const cli of ['tofu', 'terraform'] as const) await registry.cli(cli, ['1.11.5']);

  const writeProject = (directory: string) => {
    const terraform = { required_providers: { widget: { source: `${provider}` } } };
    machine.write(`${directory}/main.tf.json`, JSON.stringify({ terraform, module }));
  };
  /** Runs `tofu init` in the office, in a new directory, as the person with this home. */
  const init = async (home: string, env = {}) => {
    const cwd = `${home}/${crypto.randomUUID()}`;
    writeProject(cwd);
    const output = await machine.run('tofu init -no-color', { network: 'office', env: { HOME: home, ...env }, cwd });
    expect(output).toContain('Installed acme/widget v1.0.0');
  };
  return { machine, registry, provider, github, writeProject, init };
}

/** Resolves when clients in the office get an answer. @param readLog explains why they get none */
export async function waitUntilReady(machine: Machine, url: string, readLog: () => string | Promise<string>) {
  const ask = () => machine.run(`curl -fsS ${url}/readyz`, { network: 'office' });
  await vi.waitFor(ask, { timeout: 30_000, interval: 200 }).catch(async ({ message }) => {
    throw new Error(`${message}\n${await readLog()}`);
  });
}

/** Follows the first step of the page, with the certificate of the tests. */
export async function configure(machine: Machine): Promise<void> {
  machine.write('/root/tls.crt', readFileSync(join(inject('identity'), 'server.pem'), 'utf8'));
  machine.write('/root/tls.key', readFileSync(join(inject('identity'), 'server.key'), 'utf8'));
  await follow(machine, '1. Configure');
}

/** Adds the sign-in for people and jobs to the files of the first step. */
export async function addSignIn(machine: Machine): Promise<void> {
  await follow(machine, 'Single sign-on', ACCESS_PAGE);
}

/** Returns the manual's `host` block, with the service for `tofu login` added to it. */
export function readHostBlockWithLogin(): string {
  const [block] = readBlocks('docs/clients.md', '`host` blocks');
  const [service] = readBlocks(ACCESS_PAGE, 'Signing in with the CLI');
  return `${block?.text}`.replace('services = {\n', `$&${service?.text}`);
}

/** Runs the commands below a heading of a page, and adds the other blocks to the files that they name. */
export async function follow(machine: Machine, heading: string, page = PAGE): Promise<string> {
  let output = '';
  for (const { language, file, text } of readBlocks(page, heading)) {
    if (language === 'sh') output += await machine.run(text);
    else if (file) machine.append(file.startsWith('/') ? file : `${CHECKOUT}/${file}`, text);
    else throw new Error(`a block below ${heading} is no command, and names no file`);
  }
  return output;
}
