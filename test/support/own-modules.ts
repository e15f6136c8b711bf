/** A company's git host, and a Larder with the settings of docs/modules.md. */

import { join } from 'node:path';
import { inject } from 'vitest';
import { parse } from 'yaml';
import { filesIn } from './as-client.ts';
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
export function readRecipe(heading: string, hosts: Record<string, string>, page = 'docs/modules.md'): string[] {
  const replace = (text: string, [from, to]: [string, string]) => text.replaceAll(from, to);
  const all = Object.entries({ 'git.corp.example': GIT_HOST, 'YOUR TOKEN': READER_TOKEN, ...hosts });
  return readBlocks(page, heading).map(({ text }) => all.reduce(replace, text));
}

/** @param start starts each Larder */
export async function startCompanyGit(start = startLarder) {
  const ca = join(inject('identity'), 'ca.pem');
  const registry = await startRegistry();
  const repositories = new GitRepositories();
  atEnd(() => repositories.remove());
  registry.on(` ${GIT_HOST}/`, repositories.serve);
  registry.on(` ${GIT_HOST}/`, (req, res, next) =>
    req.headers.authorization === `Basic ${btoa(`git:${GIT_TOKEN}`)}` ? next() : res.writeHead(401).end(),
  );

  /**
   * The `name` of the result is an IP address, because the CLIs refuse a hostname without a dot.
   * @param config replaces sections of the manual's settings; its `namespaces` are added to those of the manual
   * @param options more for `start`, such as `timing`
   */
  const startOwn = async (
    { namespaces = {}, ...config } = {},
    name?: string,
    options = {},
  ): Promise<Larder & { name: string }> => {
    const port = await freePort();
    name ??= `127.0.0.1:${port}`;
    const manual = parse(readRecipe('Set up a namespace', { 'larder.corp.example': name })[0]);
    manual.git[GIT_HOST].ca = ca;
    Object.assign(manual.modules.namespaces, namespaces);
    const access = { tokens: [{ name: 'reader', token: READER_TOKEN }] };
    const larder = await start({
      registry,
      port,
      config: { ...manual, access, ...config },
      env: { GIT_TOKEN },
      ...options,
    });
    return Object.assign(larder, { name });
  };

  /** Starts a Larder behind another one, with a name of its own and without access to git. */
  const startSecond = async (first: { name: string }, change = (_config) => {}) => {
    const port = await freePort();
    const name = `127.0.0.1:${port}`;
    const hosts = { 'larder.corp.example': first.name, 'larder.plant.example': name };
    const config = parse(readRecipe('Own modules at an inner mirror', hosts, 'docs/air-gap.md')[0]);
    config.upstreams.hosts[first.name].ca = ca;
    config.access = { tokens: [{ name: 'reader', token: READER_TOKEN }] };
    change(config);
    const env = { OUTER_TOKEN: READER_TOKEN, NO_PROXY: '127.0.0.1' };
    return Object.assign(await start({ registry, port, config, env }), { name });
  };
  return { ca, registry, repositories, git: repositories.git.bind(repositories), startOwn, startSecond };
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
  return { body, files: filesIn(body), subdir };
}
