/** Makes module packages as the server does, from the archives and repositories of one host. */
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { list, type ReadEntry } from 'tar';
import { expect, inject, vi } from 'vitest';
import { Metrics } from '../../src/common/metrics.ts';
import { fetchModule, nameOf } from '../../src/kinds/modules/fetch-source.ts';
import { Packer } from '../../src/upstream/archives/module-packer.ts';
import { repack } from '../../src/upstream/archives/repack.ts';
import type { ModuleSource } from '../../src/upstream/registry/module-source.ts';
import { GitRepositories } from './git-host.ts';
import { createUpstreamClient } from './parts.ts';
import { startRegistry } from './registry.ts';
import { atEnd, temporaryDirectory } from './resources.ts';

export interface ArchiveOptions {
  format?: string;
  filter?: string;
  subdir?: string;
  stripTop?: boolean;
  checksum?: string;
}

export async function startPacker() {
  const scratch = temporaryDirectory();
  const registry = await startRegistry();
  const { host } = registry;
  const origin = `https://${host}`;
  const ca = join(inject('identity'), 'ca.pem');
  const repositories = new GitRepositories();
  atEnd(() => repositories.remove());
  registry.on(/\/info\/|\/git-upload-pack/, repositories.serve);

  const client = createUpstreamClient();
  atEnd(() => client.close());
  const upstream = {
    hostname: 'registry.example.test',
    token: async () => undefined,
    certificates: () => ({ ca: readFileSync(ca, 'utf8') }),
    privateNetwork: true,
  };
  const limits = { download: 1e9, unpacked: 1e9, files: 1_000, time: 60_000 };
  const logger = { warn: vi.fn() };
  const options = { scratch, limits, logger, repack, client, upstream, hosts: { [host]: { ca } }, signal: undefined };

  /** Packs a module and returns its files with their content. */
  async function pack(source: ModuleSource, subdir = '', more = {}) {
    const all = { ...options, metrics: new Metrics(), ...more };
    const file = await new Packer(all).pack(
      nameOf(source, client.network.secrets),
      (workspace) => fetchModule({ source, subdir }, { ...all, ...workspace }),
      all,
    );
    const bytes = await file.readFile();
    await file.close();
    const files: Record<string, string> = {};
    const onReadEntry = (entry: ReadEntry) => {
      files[entry.path] = '';
      entry.on('data', (chunk) => (files[entry.path] += String(chunk)));
      expect(entry.type).toBe(entry.path.endsWith('/') ? 'Directory' : 'File');
    };
    list({ onReadEntry }).end(bytes);
    return { files, digest: createHash('sha256').update(bytes).digest('hex') };
  }

  const git = (repository: string, ref?: string) => ({ git: `${origin}/${repository}`, ref });

  /** Packs what `git archive` and a filter make of some files. */
  function packArchive(files: Record<string, string>, how: ArchiveOptions = {}) {
    const name = `archives/${Math.random()}.git`;
    repositories.commit(name, files);
    const { format = 'tar', filter, subdir, ...source } = how;
    const archive = execFileSync('git', ['archive', `--format=${format}`, 'HEAD'], {
      cwd: join(repositories.root, name),
    });
    return packBytes(filter ? execFileSync(filter, { input: archive }) : archive, subdir, source);
  }

  function packBytes(bytes: Buffer, subdir?: string, more = {}) {
    const source = { archive: `${registry.serve(`${origin}/archive`, bytes)}?sig=secret`, stripTop: false, ...more };
    return pack(source, subdir, more);
  }

  return { ...options, registry, repositories, pack, git, packArchive, packBytes };
}
