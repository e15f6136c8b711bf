import { execFileSync } from 'node:child_process';
import {
  existsSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { inject, vi } from 'vitest';
import { type System, setupLine } from '../../../src/connect/lines.ts';
import { GitRepositories } from '../../support/git-host.ts';
import { type Larder, startLarder } from '../../support/larder.ts';
import { type Registry, startRegistry } from '../../support/registry.ts';
import { atEnd, start, temporaryDirectory } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

vi.setConfig({ testTimeout: 180_000 }); // one test starts the clients dozens of times

export const TOKEN = "token-of-$dev's;laptop#1";
export const ca = join(inject('identity'), 'ca.pem');
export const PUBLIC_REGISTRIES = ['registry.terraform.io', 'registry.opentofu.org'];

const repositories = new GitRepositories();
atEnd(() => repositories.remove());
repositories.commit('acme/dns.git', { 'from-git.tf': '' }, 'v1');

/** A provider, a module of a registry and a module in git. */
export const MAIN_TF = `terraform {
  required_providers {
    demo = { source = "acme/demo" }
  }
}
module "net" {
  source  = "acme/net/aws"
  version = "1.0.0"
}
module "https" {
  source = "github.com/acme/dns?ref=v1"
}
module "ssh" {
  source = "git@github.com:acme/dns.git?ref=v1"
}
`;

async function startInternet(): Promise<Registry> {
  const registry = await startRegistry();
  const net = registry.serve('https://files.example.test/net.zip', zip({ 'from-registry.tf': '' }));
  const app = registry.serve('https://files.example.test/app.zip', zip({ 'main.tf': MAIN_TF }));
  for (const host of PUBLIC_REGISTRIES) {
    registry.provider(`${host}/acme/demo`);
    registry.module(`${host}/acme/net/aws`, { '1.0.0': net });
    registry.module(`${host}/acme/app/aws`, { '1.0.0': app });
  }
  registry.on(/ github\.com\/acme\//, repositories.serve);
  return registry;
}

/** The internet as the mirrors reach it. */
export const upstream = await startInternet();
/** The same internet as the clients reach it. It would serve a client that goes past the mirror, and records that. */
export const publicHosts = await startInternet();

export const WITH_TOKENS = { anonymous: 'none', tokens: [{ name: 'dev', token: TOKEN, roles: ['read'] }] };

/** Starts a mirror with its own CA, for the two public registries and github.com. */
export function startMirror(config: object = {}, hosts: object = {}, port?: number): Promise<Larder> {
  const upstreams = { hosts: { 'registry.example.test': undefined, [upstream.host]: undefined, ...hosts } };
  const tls = { mode: 'selfsigned', cert: undefined, key: undefined };
  const settings = { tls, upstreams, git: { 'github.com': { ca } }, ...config };
  return startLarder({ registry: upstream, config: settings, ...(port && { port }) });
}

/** Returns the line that the page "Connect" shows. */
export async function lineOf(larder: Larder, token?: string, system: System = 'Linux'): Promise<string> {
  return setupLine({ ...(await larder.get('/connect.json')).json(), token }, system).trimEnd();
}

const LOGIN = JSON.stringify({ credentials: { 'private.example.test': { token: 'token-of-a-login' } } }, null, 2);

/** The files of each kind of home directory. */
export const HOMES = {
  empty: {},
  used: {
    '.terraformrc':
      'disable_checkpoint = true\nhost "registry.terraform.io" {\n  services = { "modules.v1" = "https://old.example.test/" }\n}',
    'xdg/opentofu/credentials.tfrc.json': LOGIN,
    '.gitconfig': '[user]\r\n\tname = Dév\r\n[alias]\n\tst = status', // no newline at the end
    '.profile': 'export EDITOR=vi',
    '.bashrc': '',
  },
};

/** A computer with a home directory and a project, from which only the mirror and `publicHosts` can be reached. */
export function createMachine(files: Record<string, string> = {}, variables: Record<string, string> = {}) {
  const root = temporaryDirectory();
  const [home, project, temporary] = ["dev's $home é", 'project', 'tmp'].map((name) => join(root, name));
  for (const directory of [home, project, temporary]) mkdirSync(directory);
  writeFiles(home, files);
  const env = {
    PATH: process.env['PATH'],
    HOME: home,
    TMPDIR: temporary,
    SHELL: '/bin/bash',
    HTTPS_PROXY: publicHosts.proxy,
    NO_PROXY: 'localhost,127.0.0.1',
    SSL_CERT_FILE: ca,
    GIT_SSH_COMMAND: 'false',
    GIT_CONFIG_NOSYSTEM: '1',
    CHECKPOINT_DISABLE: '1',
    ...(Object.keys(files).some((name) => name.startsWith('xdg/')) && { XDG_CONFIG_HOME: join(home, 'xdg') }),
    ...variables,
  };
  let runs = 0;
  /** Runs a script from a file, as if it were typed: no process has it as an argument. */
  const run = async (script: string, more: object = {}, shell = ['bash', '-e']) => {
    const file = join(root, `typed-${runs++}${shell[0] === 'pwsh' ? '.ps1' : ''}`); // several may run at once
    writeFileSync(file, script);
    const options = { cwd: project, env: { ...env, ...more }, timeout: 170_000 };
    const { exited, output } = start(shell[0], [...shell.slice(1), file], options);
    return { exitCode: await exited, output: output() };
  };
  /** Runs a script as a new login shell would. */
  const runInNewShell = (script: string, more: object = {}) => run(`. ~/.profile\n${script}`, more);
  return { root, home, project, temporary, run, runInNewShell };
}

export function writeFiles(directory: string, files: Record<string, string>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(directory, name)), { recursive: true });
    writeFileSync(join(directory, name), text);
  }
}

/** Returns the mode and the bytes of all that is in a directory, by path. Links are not followed. */
export function snapshot(directory: string, prefix = ''): Record<string, string> {
  const entries = readdirSync(directory).flatMap((name) => {
    const path = join(directory, name);
    const stats = lstatSync(path);
    const mode = (stats.mode & 0o777).toString(8);
    if (stats.isSymbolicLink()) return [[prefix + name, `-> ${readlinkSync(path)}`]];
    if (stats.isFile()) return [[prefix + name, `${mode} ${readFileSync(path, 'latin1')}`]];
    return [[`${prefix + name}/`, mode], ...Object.entries(snapshot(path, `${prefix + name}/`))];
  });
  return Object.fromEntries(entries);
}

/** Returns which of the things in `MAIN_TF` are installed below a directory. */
export function installedIn(directory: string): string[] {
  const paths = readdirSync(directory, { recursive: true }).join('\n');
  const marks = {
    provider: /\.terraform\/providers\/.*\/acme\/demo\/1\.0\.0\/\w+/,
    'registry module': /modules\/net\/from-registry\.tf/,
    'git module by HTTPS': /modules\/https\/from-git\.tf/,
    'git module by SSH': /modules\/ssh\/from-git\.tf/,
  };
  return Object.keys(marks).filter((name) => marks[name].test(paths));
}
export const EVERYTHING = ['provider', 'registry module', 'git module by HTTPS', 'git module by SSH'];

/** Returns what the public hosts have got from clients since the last call, and any token that a mirror has passed on. */
export function takeLeaks(): string[] {
  const leaks = [
    ...publicHosts.requests.splice(0),
    ...upstream.requests.splice(0).filter(({ authorization }) => authorization),
  ];
  return leaks.map(({ host, path, authorization }) => `${host}${path} ${authorization ?? 'without a token'}`);
}

/** Returns a directory for PATH with links to some programs, or with scripts in their place. */
export function createPath(programs: string[], scripts: Record<string, string> = {}): string {
  const directory = temporaryDirectory();
  for (const name of programs) symlinkSync(locate(name), join(directory, name));
  for (const [name, text] of Object.entries(scripts))
    writeFileSync(join(directory, name), `#!/bin/sh\n${text}\n`, { mode: 0o755 });
  return directory;
}

export function locate(program: string): string {
  const paths = `${process.env['PATH']}`.split(':').map((directory) => join(directory, program));
  return paths.find((path) => existsSync(path)) ?? program;
}

/** Returns a directory for PATH in which all other programs are those of BusyBox. */
export function createBusyBoxPath(programs: string[]): string {
  const directory = createPath(programs);
  const applets = execFileSync('busybox', ['--list'], { encoding: 'utf8' }).trim().split('\n');
  for (const name of applets) symlinkSync(locate('busybox'), join(directory, name));
  return directory;
}

export const PWSH = ['pwsh', '-NoProfile', '-NonInteractive', '-File'];
/** PowerShell keeps its own files out of the home, and asks nobody. */
export const variablesForPwsh = ({ root }) => ({
  POWERSHELL_TELEMETRY_OPTOUT: '1',
  POWERSHELL_UPDATECHECK: 'Off',
  XDG_CACHE_HOME: join(root, 'cache'),
  XDG_DATA_HOME: join(root, 'data'),
  LANG: 'C.UTF-8',
});
