import { execFileSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { inject } from 'vitest';
import { movedTo } from '../../../support/git-host.ts';
import { type Case, publishModule, type Wanted, type World } from '../case.ts';

/** Commits to the repository of a case. */
function commit({ repositories, host }: World, files: Record<string, string> = {}, tag?: string): string {
  return repositories.commit(`${host}/net.git`, { 'main.tf': '', ...files }, tag);
}

function git({ repositories, host }: World, ...args: string[]): void {
  execFileSync('git', args, { cwd: join(repositories.root, host, 'net.git'), stdio: 'ignore' });
}

function publishRepository(world: World, end = ''): Wanted {
  return publishModule(world, `git::https://${world.host}/${world.host}/net.git${end}`);
}

/** A case whose ref means the first of two commits. */
function byRef(name: string, refOf: (first: string) => string): Case {
  return {
    name,
    publish(world) {
      const first = commit(world, { file: 'first' });
      git(world, 'branch', 'stable');
      commit(world, { file: 'second' }, 'v2');
      return publishRepository(world, `?ref=${refOf(first)}`);
    },
  };
}

export const cases: Case[] = [
  {
    name: 'a renamed repository',
    publish(world) {
      commit(world);
      world.registry.on(`${world.host}/former.git`, movedTo(`/${world.host}/net.git`));
      return publishModule(world, `git::https://${world.host}/former.git`);
    },
  },
  {
    name: 'a file in LFS, and a pointer that no attribute names',
    publish(world) {
      const pointer = world.repositories.pointer('large');
      commit(world, { '.gitattributes': '*.bin filter=lfs -text\n', 'a/b.bin': pointer, 'c.txt': pointer });
      const env = {
        GIT_CONFIG_COUNT: '1',
        GIT_CONFIG_KEY_0: 'filter.lfs.process',
        GIT_CONFIG_VALUE_0: 'git-lfs filter-process',
      };
      return { ...publishRepository(world), env };
    },
  },
  {
    name: 'a link to itself, and a dangling absolute link outside the directory in use',
    reason: /were left out.*net\/net|net\/net.*were left out/,
    publish(world) {
      commit(world, { 'net/main.tf': '', 'net/net': '-> net', 'other/link': '-> /nowhere/file' });
      return publishRepository(world, '//net');
    },
  },
  {
    name: 'NO_PROXY with another port',
    publish(world) {
      commit(world);
      const env = { NO_PROXY: `${world.host}:8443` };
      return { ...publishRepository(world), env, larder: { env } };
    },
  },
  byRef('the ref origin/BRANCH', () => 'origin/stable'),
  byRef('the ref TAG~1', () => 'v2~1'),
  byRef('a commit of six capital digits', (first) => first.slice(0, 6).toUpperCase()),
  {
    name: 'attributes for line ends, ident and export',
    publish(world) {
      const attributes = 'a eol=crlf\nb ident\nc export-ignore\nd export-subst\n';
      commit(world, { '.gitattributes': attributes, a: '1\n2\n', b: '$Id$', c: 'c', d: '$Format:%H$' });
      return publishRepository(world);
    },
  },
  {
    name: 'a submodule that has moved, and one with update = none',
    publish(world) {
      const leaf = world.repositories.commit(`${world.host}/leaf.git`, { 'a.txt': 'leaf' });
      world.registry.on(`${world.host}/former.git`, movedTo(`/${world.host}/leaf.git`));
      commit(world, { leaf: `submodule ../former.git ${leaf}`, skipped: `submodule ../absent.git ${leaf}` });
      git(world, 'config', '--file=.gitmodules', 'submodule.skipped.update', 'none');
      commit(world);
      return publishRepository(world);
    },
  },
  {
    name: 'a repository on a plain web server',
    publish(world) {
      commit(world, {}, 'v1');
      git(world, 'update-server-info');
      world.registry.on(`${world.host}/static/`, (req, res) => {
        const file = join(
          world.repositories.root,
          world.host,
          'net.git/.git',
          `${req.url}`.replace(/^\/static|\?.*/g, ''),
        );
        if (existsSync(file)) res.end(readFileSync(file));
        else res.writeHead(404).end();
      });
      return publishModule(world, `git::https://${world.host}/static?ref=v1`);
    },
  },
  {
    name: 'a directory after the short form for GitHub',
    publish(world) {
      commit(world, { 'modules/a/main.tf': '# a' });
      const env = { GIT_SSL_CAINFO: join(inject('identity'), 'ca.pem') };
      return { ...publishModule(world, `github.com/${world.host}/net/modules/a`), larder: { env } };
    },
  },
];
