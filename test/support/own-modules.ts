/** A company's git host, and a Larder with the settings of docs/own-modules.md. */
import { execFileSync } from 'node:child_process';
import { join } from 'node:path';
import { list } from 'tar';
import { inject } from 'vitest';
import { parse } from 'yaml';
import { GitRepositories } from './git-host.ts';
import { type Larder, startLarder } from './larder.ts';
import { readBlocks } from './manual.ts';
import { startRegistry } from './registry.ts';
import { atEnd, freePort } from './resources.ts';

export const GIT_HOST = 'git.example.test';
export const MONOREPO = 'infra/modules.git';
export const READER_TOKEN = 'token-of-reader';
const GIT_TOKEN = 'token-of-git';

/** Returns the code blocks below a heading of the manual, with other hostnames. */
export function readRecipe(heading: string, hosts: Record<string, string>): string[] {
  const replace = (text: string, [from, to]: [string, string]) => text.replaceAll(from, to);
  const all = Object.entries({ 'git.corp.example': GIT_HOST, 'YOUR TOKEN': READER_TOKEN, ...hosts });
  return readBlocks('docs/own-modules.md', heading).map(({ text }) => all.reduce(replace, text));
}

export async function startCompanyGit() {
  const ca = join(inject('identity'), 'ca.pem');
  const registry = await startRegistry();
  const repositories = new GitRepositories();
  atEnd(() => repositories.remove());
  registry.on(` ${GIT_HOST}/`, repositories.serve);
  registry.on(` ${GIT_HOST}/`, (req, res, next) =>
    req.headers.authorization === `Basic ${btoa(`git:${GIT_TOKEN}`)}` ? next() : res.writeHead(401).end(),
  );

  /** Runs git in a repository of the host. */
  const git = (repository: string, args: string[], env = {}): string =>
    execFileSync('git', ['-c', 'user.name=test', '-c', 'user.email=test@example.test', ...args], {
      cwd: join(repositories.root, repository),
      env: { ...process.env, GIT_CONFIG_NOSYSTEM: '1', GIT_CONFIG_GLOBAL: '/dev/null', ...env },
      encoding: 'utf8',
      stdio: ['ignore', 'pipe', 'ignore'],
    }).trim();

  /**
   * The `name` of the result is an IP address, because the CLIs refuse a hostname without a dot.
   * @param config replaces sections of the manual's settings; its `namespaces` are added to those of the manual
   */
  const startOwn = async ({ namespaces = {}, ...config } = {}, name?: string): Promise<Larder & { name: string }> => {
    const port = await freePort();
    name ??= `127.0.0.1:${port}`;
    const manual = parse(readRecipe('Set up a namespace', { 'larder.corp.example': name })[0]);
    manual.git[GIT_HOST].ca = ca;
    Object.assign(manual.modules.namespaces, namespaces);
    const access = { tokens: [{ name: 'reader', token: READER_TOKEN }] };
    const larder = await startLarder({ registry, port, config: { ...manual, access, ...config }, env: { GIT_TOKEN } });
    return Object.assign(larder, { name });
  };
  return { ca, registry, repositories, git, startOwn };
}

/** Asks the module registry protocol at the root, with a token. @param path such as `platform/net/aws/versions` */
export function askAsReader(larder: Larder, path: string) {
  return larder.get(`/v1/modules/${path}`, { headers: { authorization: `Bearer ${READER_TOKEN}` } });
}

export async function listVersions(larder: Larder, module: string): Promise<string[]> {
  const answer = await askAsReader(larder, `${module}/versions`);
  if (answer.status !== 200) throw new Error(`${answer.status} ${answer.body}`);
  return answer
    .json()
    .modules[0].versions.map(({ version }) => version)
    .sort();
}

/** Downloads a package as the CLIs do. Returns its bytes, and the text of each file. */
export async function download(larder: Larder, module: string, version: string) {
  const located = await askAsReader(larder, `${module}/${version}/download`);
  if (located.status !== 204) throw new Error(`${located.status} ${located.body}`);
  const [path, subdir = ''] = new URL(`${located.headers['x-terraform-get']}`).pathname.split('//');
  const { status, body } = await larder.get(path);
  if (status !== 200) throw new Error(`${status} ${body}`);
  const files: Record<string, string> = {};
  const onReadEntry = (entry) => {
    files[entry.path] = '';
    entry.on('data', (chunk) => (files[entry.path] += chunk));
  };
  list({ sync: true, onReadEntry }).end(body);
  return { body, files, subdir };
}
