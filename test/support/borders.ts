/** Content of every kind that is private, blocked or published again, and the Larders between which it is carried. */
import { cpSync } from 'node:fs';
import { join } from 'node:path';
import { inject } from 'vitest';
import type { KindName } from '../../src/address/pattern.ts';
import { filesIn } from './as-client.ts';
import { GitRepositories } from './git-host.ts';
import { GITHUB_TOKEN, GitHub, toolSettings } from './github.ts';
import { InProcessLarder } from './in-process.ts';
import type { Larder } from './larder.ts';
import { writeRelease } from './own-providers.ts';
import { startRegistry } from './registry.ts';
import { atEnd, freePort, temporaryDirectory } from './resources.ts';
import { zip } from './zip.ts';

export const TOKEN = 'token-of-a-reader';
export const [REGISTRY, GIT_HOST, OWN_HOST] = ['registry.example.test', 'git.example.test', 'larder.example.test'];

/** Each entry has one sample of each role, except `secret` where nothing of the entry can be private. */
export type Role = 'secret' | 'blocked' | 'kept';

export interface Entry {
  readonly name: string;
  readonly kind: KindName;
  /** Empty for a kind without versions. */
  readonly version: string;
  readonly addresses: Partial<Record<Role, string>>;
  /** Publishes the version, in place of what it was before. */
  publish(address: string, content: string): unknown;
  /** For what no upstream has: sends what `publish` has made to the first Larder. */
  upload?(larder: Larder, address: string): Promise<{ output: string }>;
  /** Downloads it as a client does, and returns the content that was published. Rejects with the status and the body. */
  fetch(larder: Larder, address: string, token?: string): Promise<string | undefined>;
  /** The path of its record in the store. */
  recordOf(address: string): string;
}

export async function startBorders() {
  const ca = join(inject('identity'), 'ca.pem');
  const registry = await startRegistry();
  const github = new GitHub(registry);
  github.private.add('acme/secret');
  const repositories = new GitRepositories();
  atEnd(() => repositories.remove());
  registry.on(` ${GIT_HOST}/`, repositories.serve);

  /** By the bytes of an archive in hexadecimal, and by commit. */
  const contents = new Map<string, string>();
  const commit = (path: string, content: string) => {
    contents.set(repositories.commit(`${path}.git`, { 'main.tf': content }), content);
    repositories.git(`${path}.git`, ['tag', '--force', 'v1.0.0']);
  };
  const pathOf = (address: string) => address.slice(address.indexOf('/') + 1);
  const ofModules = {
    kind: 'module',
    version: '1.0.0',
    async fetch(larder, address, token) {
      const { headers } = await get(larder, `/registry/${address.replace('/', '/v1/modules/')}/1.0.0/download`, token);
      return filesIn((await get(larder, new URL(`${headers['x-terraform-get']}`).pathname)).body)['main.tf'];
    },
    recordOf: (address) => `modules/${address}/1.0.0.json`,
  } as const;

  /** The content of each own provider, by address. */
  const releasesOfOwn = new Map<string, string>();
  const fetchProvider: Entry['fetch'] = async (larder, address, token) => {
    const name = `terraform-provider-${address.split('/')[2].toLowerCase()}_1.0.0_linux_amd64.zip`;
    return contents.get((await get(larder, `/providers/${address}/${name}`, token)).body.toString('hex'));
  };

  const entries: Entry[] = [
    {
      name: 'a provider',
      kind: 'provider',
      version: '1.0.0',
      addresses: { blocked: `${REGISTRY}/acme/blocked`, kept: `${REGISTRY}/acme/kept` },
      publish(address, content) {
        const { bytes } = registry.provider(address, { content, platforms: ['linux_amd64'] }).archive();
        contents.set(bytes.toString('hex'), content);
      },
      fetch: fetchProvider,
      recordOf: (address) => `providers/${address}/1.0.0.release.json`,
    },
    {
      ...ofModules,
      name: 'a module',
      addresses: { blocked: `${REGISTRY}/mods/blocked/aws`, kept: `${REGISTRY}/mods/kept/aws` },
      publish(address, content) {
        const url = registry.serve(`https://files.example.test/${address}.zip`, zip({ 'main.tf': content }));
        registry.module(address, { '1.0.0': url });
      },
    },
    {
      ...ofModules,
      name: 'an own module',
      addresses: {
        secret: `${OWN_HOST}/closed/secret/aws`,
        blocked: `${OWN_HOST}/open/blocked/aws`,
        kept: `${OWN_HOST}/open/kept/aws`,
      },
      publish: (address, content) => commit(pathOf(address).replace(/\/aws$/, ''), content),
    },
    {
      name: 'a repository',
      kind: 'repository',
      version: '',
      addresses: { blocked: `${GIT_HOST}/acme/blocked`, kept: `${GIT_HOST}/acme/kept` },
      publish: (address, content) => commit(pathOf(address), content),
      async fetch(larder, address, token) {
        const { body } = await get(larder, `/git/${address}.git/info/refs?service=git-upload-pack`, token);
        return contents.get(/(\w{40}) refs\/tags\/v1\.0\.0/.exec(`${body}`)?.[1] ?? '');
      },
      recordOf: (address) => `repositories/${address}.bundle.sha256`,
    },
    {
      name: 'a tool',
      kind: 'tool',
      version: '1.0.0',
      addresses: { secret: 'github.com/acme/secret', blocked: 'github.com/acme/blocked', kept: 'github.com/acme/kept' },
      publish: (address, content) =>
        github.release(pathOf(address), 'v1.0.0', { program: content }, { checksums: 'SHA256SUMS' }),
      fetch: async (larder, address, token) =>
        `${(await get(larder, `/tools/${address}/releases/download/v1.0.0/program`, token)).body}`,
      recordOf: (address) => `tools/${address}/1.0.0@release.json`,
    },
    {
      name: 'an own provider',
      kind: 'provider',
      version: '1.0.0',
      addresses: {
        secret: `${OWN_HOST}/inner/secret`,
        blocked: `${OWN_HOST}/shared/blocked`,
        kept: `${OWN_HOST}/shared/kept`,
      },
      publish(address, content) {
        const { zips } = writeRelease(address.split('/')[2], { content });
        contents.set(Object.values(zips)[0].toString('hex'), content);
        releasesOfOwn.set(address, content);
      },
      upload(larder, address) {
        const [, namespace, type] = address.split('/');
        const { directory } = writeRelease(type, { content: releasesOfOwn.get(address) });
        return larder.command(['publish', namespace, directory]);
      },
      fetch: fetchProvider,
      recordOf: (address) => `own-providers/${address}/1.0.0.release.json`,
    },
  ];
  for (const entry of entries)
    for (const address of Object.values(entry.addresses)) await entry.publish(address, 'first');

  const access = { tokens: [{ name: 'reader', token: TOKEN }] };
  const releases = [{ repository: 'acme/secret', private: true }, 'acme/*'];

  /** The settings of the Larder that reaches all upstreams, and makes the own modules. */
  const settingsOfFirst = ({ hostname = OWN_HOST, closed = 'closed', open = 'open' } = {}) => ({
    access,
    git: { [GIT_HOST]: { ca, serve: ['acme/*'] } },
    modules: {
      hostname,
      namespaces: {
        [closed]: { repository: `${GIT_HOST}/closed/{name}.git`, system: 'aws' },
        [open]: { repository: `${GIT_HOST}/open/{name}.git`, system: 'aws', anonymous: 'read' },
      },
    },
    providers: { namespaces: { [`${OWN_HOST}/inner`]: {}, [`${OWN_HOST}/shared`]: { anonymous: 'read' } } },
    tools: toolSettings(releases, { token: GITHUB_TOKEN }),
  });

  /**
   * The settings of a Larder that has everything from the first one.
   * @param first its URL; without one the Larder is sealed
   * @param isCareless leaves out the settings that say what is private
   */
  const settingsOfInner = ({ first = '', isCareless = false } = {}) => {
    const upstream = first ? { url: first, ca, privateNetwork: true, credentials: { token: TOKEN } } : {};
    const open = { registry: OWN_HOST, anonymous: 'read' };
    return {
      access,
      sealed: !first,
      freshness: { versions: '1s' }, // also how often it asks for blocks
      upstreams: { hosts: { [REGISTRY]: upstream, [OWN_HOST]: upstream } },
      git: { [GIT_HOST]: { ca, serve: ['*'], ...(first && { url: `${first}/git/${GIT_HOST}`, token: TOKEN }) } },
      modules: {
        hostname: 'plant.example.test',
        namespaces: isCareless ? { open } : { open, closed: { registry: OWN_HOST } },
      },
      providers: { namespaces: isCareless ? {} : { inner: { registry: OWN_HOST }, shared: open } },
      tools: toolSettings(isCareless ? ['acme/*'] : releases, first ? { url: first, token: TOKEN } : {}),
    };
  };

  /** @param prepare fills the data directory before the start */
  const start = async (config: object, prepare = (_data: string) => {}): Promise<InProcessLarder> => {
    const options = { registry, config: { ...config }, env: { NO_PROXY: 'localhost' } };
    const larder = new InProcessLarder(await freePort(), options);
    prepare(larder.data);
    await larder.start();
    return larder;
  };

  return { registry, github, repositories, entries, settingsOfFirst, settingsOfInner, start };
}

/** Copies a data directory without the cached answers of upstreams, and returns the copy. */
export function copyStore(data: string, to = temporaryDirectory()): string {
  const filter = (path: string) => !/^\/(?:metadata|partial)$/.test(path.slice(data.length));
  cpSync(data, to, { recursive: true, preserveTimestamps: true, filter });
  return to;
}

/** Returns the address and the version of a sample, which is also a pattern for it. */
export function nameOf({ addresses, version }: Entry, role: Role): string {
  return `${addresses[role]} ${version}`.trim();
}

/**
 * The first list of an own module takes many git commands, which on a busy machine outlast `limits.metadataDeadline`, even
 * at its maximum. Larder then says so and goes on fetching, so this waits for that fetch. Any other error is final.
 */
async function get(larder: Larder, path: string, token?: string, deadlinesLeft = 8) {
  const answer = await larder.get(path, { headers: token ? { authorization: `Bearer ${token}` } : {} });
  const isStillFetching = answer.status === 502 && answer.body.includes('takes too long to answer');
  if (isStillFetching && deadlinesLeft > 0) return get(larder, path, token, deadlinesLeft - 1);
  if (answer.status >= 300) throw new Error(`${answer.status} ${answer.body}`);
  return answer;
}
