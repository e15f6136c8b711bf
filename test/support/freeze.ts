import { execFileSync } from 'node:child_process';
import { cpSync, existsSync, mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { create } from 'tar';
import { inject } from 'vitest';
import { type NeedOptions, readNeeds } from '../../src/cli/arguments/needs.ts';
import type { Job } from '../../src/jobs/jobs.ts';
import { DEFAULT_HOSTS } from '../../src/terraform/sources.ts';
import type { Gaps } from '../../src/warm/gaps.ts';
import { GitRepositories } from './git-host.ts';
import type { Larder } from './larder.ts';
import { startDeadEnd } from './proxy.ts';
import { type Registry, startRegistry } from './registry.ts';
import { atEnd, start, temporaryDirectory } from './resources.ts';

export type Texts = Record<string, string>;

export const VERSIONS = ['1.0.0', '1.1.0', '2.0.0'];
export const HOSTS = Object.values(DEFAULT_HOSTS);
export const GIT = 'https://git.example.test';

const ca = join(inject('identity'), 'ca.pem');

/**
 * Starts both default registries with `null`, `random`, `tls` and `acme/net/aws`, and a git host with `acme/leaf`.
 * `config` lets a mirror reach them.
 */
export async function startUpstreams() {
  const registry = await startRegistry();
  const repositories = new GitRepositories();
  atEnd(() => repositories.remove());
  registry.on(/ git\.example\.test\//, repositories.serve);
  for (const host of HOSTS)
    for (const type of ['null', 'random', 'tls'])
      registry.provider(`${host}/hashicorp/${type}`, { versions: VERSIONS });
  publishModule(registry, 'acme/net/aws', Object.fromEntries(VERSIONS.map((version) => [version, { 'main.tf': '' }])));
  const leaf = repositories.commit('acme/leaf.git', { 'main.tf': 'resource "tls_private_key" "a" {}' }, 'v1');
  const publisher = { ca, key: join(inject('identity'), 'key.asc') };
  const clis = { 'releases.hashicorp.com': publisher, 'get.opentofu.org': publisher };
  return { registry, repositories, leaf, config: { git: { 'git.example.test': { ca } }, clis } };
}

/** Publishes the files of each version at both default registries. */
export function publishModule(registry: Registry, path: string, versions: Record<string, Texts>): void {
  const locations = Object.entries(versions).map(([version, texts], index) => {
    const archive = create({ gzip: true, sync: true, cwd: writeFiles(texts) }, Object.keys(texts)).read() as Buffer;
    return [version, registry.serve(`https://files.example.test/${path}/${index}.tar.gz`, archive)];
  });
  for (const host of HOSTS) registry.module(`${host}/${path}`, Object.fromEntries(locations));
}

/**
 * Writes files into a new directory, and returns it. `#{` stands for the start of an interpolation, and `-> TARGET` for a
 * symbolic link.
 */
export function writeFiles(texts: Texts): string {
  const directory = temporaryDirectory();
  for (const [path, text] of Object.entries(texts)) {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    if (text.startsWith('-> ')) symlinkSync(text.slice('-> '.length), join(directory, path));
    else writeFileSync(join(directory, path), text.split('#{').join('${'));
  }
  return directory;
}

/** Returns the request that the commands send from a directory. */
export async function needsIn(directory: string, paths = ['.'], options: NeedOptions = {}): Promise<unknown> {
  const before = process.cwd();
  process.chdir(directory);
  return readNeeds(paths, options).finally(() => process.chdir(before));
}

export async function warm(larder: Larder, needs: unknown): Promise<Job> {
  const { job: id } = await larder.admin('POST', '/warm', needs);
  for (;;) {
    const job: Job = await larder.admin('GET', `/jobs/${id}`);
    if (job.state !== 'running') return job;
    await delay(20);
  }
}

export function gaps(larder: Larder, needs: unknown): Promise<Gaps> {
  return larder.admin('POST', '/gaps', needs);
}

/** Empties the store, warms it, asks for gaps, and seals the mirror. */
export async function freeze(larder: Larder, needs: unknown): Promise<{ job: Job; answer: Gaps }> {
  await larder.admin('PUT', '/seal', { sealed: false });
  await larder.admin('POST', '/purge', { patterns: ['*'] });
  const job = await warm(larder, needs);
  const answer = await gaps(larder, needs);
  await larder.admin('PUT', '/seal', { sealed: true });
  return { job, answer };
}

/** Runs the real `init` where nothing can be reached but a mirror, or else the upstreams themselves. */
export async function initWith(
  program: string,
  directory: string,
  through: Larder | Registry,
  args = ['init', '-no-color', '-input=false'],
) {
  const isMirror = 'url' in through;
  const home = writeFiles(isMirror ? clientSettings(through.url) : { 'cli.tfrc': '' });
  const { exited, output } = start(program, args, {
    cwd: directory,
    timeout: 120_000,
    env: {
      PATH: process.env['PATH'],
      HOME: home,
      CHECKPOINT_DISABLE: '1',
      SSL_CERT_FILE: ca,
      GIT_SSL_CAINFO: ca,
      TF_CLI_CONFIG_FILE: join(home, 'cli.tfrc'),
      TF_REGISTRY_DISCOVERY_RETRY: '0',
      TG_NON_INTERACTIVE: 'true',
      HTTPS_PROXY: isMirror ? await startDeadEnd() : through.proxy,
      NO_PROXY: 'localhost',
      ...(isMirror && { TG_TF_DEFAULT_REGISTRY_HOST: through.host }),
    },
  });
  return { exitCode: await exited, output: output() };
}

function clientSettings(url: string): Texts {
  const hostBlock = (host: string): string => `host "${host}" {
    services = {
      "modules.v1"   = "${url}/registry/${host}/v1/modules/"
      "providers.v1" = "${url}/registry/${host}/v1/providers/"
    }
  }\n`;
  return {
    'cli.tfrc': HOSTS.map(hostBlock).join(''),
    '.gitconfig': `[url "${url}/git/git.example.test/"]\n  insteadOf = ${GIT}/\n`,
  };
}

/** Writes a constraint for a provider of `hashicorp`. */
export function requires(type: string, version: string): string {
  return `terraform {\n  required_providers {\n    ${type} = { version = "${version}" }\n  }\n}\n`;
}

/** Shortens the names of items to `tf:null 2.0.0` and the like, and sorts them. */
export function shortNames(items: readonly { item: string }[]): string[] {
  const shorten = ({ item }: { item: string }): string =>
    item
      .replace(`${DEFAULT_HOSTS.terraform}/`, 'tf:')
      .replace(`${DEFAULT_HOSTS.opentofu}/`, 'tofu:')
      .replace('git.example.test/', 'git:')
      .replace(/(?<=:)(?:hashicorp|acme)\/| [a-z]+_[a-z\d]+$/g, '');
  return items.map(shorten).sort();
}

export const call = (source: string, more = '', name = 'm'): string =>
  `module "${name}" {\n source = "${source}"\n ${more}\n}\n`;
export const lock = (type: string): string =>
  `provider "registry.terraform.io/hashicorp/${type}" {\n version = "1.0.0"\n}\n`;
export const versioned = `variable "v" { default = "2.0.0" }\n${call('acme/net/aws', 'version = var.v')}`;

/** Returns a copy of a directory, in which its `make.sh` has made what git cannot hold. */
export function copyInput(input: string): string {
  const directory = temporaryDirectory();
  cpSync(input, directory, { recursive: true });
  if (existsSync(join(directory, 'make.sh'))) execFileSync('sh', ['make.sh'], { cwd: directory });
  return directory;
}
