import { spawn } from 'node:child_process';
import { randomUUID } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, mkdirSync } from 'node:fs';
import { mkdir, rename, rm } from 'node:fs/promises';
import { setPriority } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import { text } from 'node:stream/consumers';
import { type Config, readToken } from '../config.ts';
import { hasCode, LarderError } from '../errors.ts';
import { DiskFiles, removeAbandoned, storageError, storing } from '../storage/files.ts';
import { parseLocation } from './module-source.ts';

const COMMIT = /^[0-9a-f]{7,64}$/;

type Credentials = Omit<Config['git'][string], 'serve'>;

export interface GitOptions {
  /** Credentials by hostname, with the port unless it is the usual one. */
  readonly hosts: Readonly<Record<string, Credentials>>;
  /** Throws unless the mirror may connect to a repository. Called for submodules, too. */
  readonly admit: (url: URL) => void | Promise<void>;
  readonly signal: AbortSignal;
}

/**
 * Writes the files of a repository and its submodules into a directory, beside git's own in `.git`.
 * @param ref a branch, tag or commit; undefined for the default branch
 * @throws UPSTREAM_UNREACHABLE, UPSTREAM_REFUSED, UPSTREAM_INVALID, NOT_FOUND and what `admit` throws
 */
export async function checkOut(url: URL, ref: string | undefined, directory: string, options: GitOptions) {
  mkdirSync(directory, { recursive: true });
  const signal = AbortSignal.any([options.signal, AbortSignal.timeout(10 * 60_000)]);
  const git = await connect(url, ref, directory, { ...options, signal });

  await git('init', '--quiet', '--template=');
  try {
    await git('fetch', '--quiet', '--no-tags', '--depth=1', url.href, ref ?? 'HEAD');
    await git('checkout', '--quiet', '--detach', 'FETCH_HEAD');
  } catch (error) {
    const other = otherName(url, error);
    if (other) return checkOut(other, ref, directory, options);
    if (!hasCode(error, 'NOT_FOUND')) throw error;
    await requireRefs(git, url);
    // Not every host serves single commits, and none serves abbreviated ones.
    if (!ref || !COMMIT.test(ref)) throw error;
    await git('fetch', '--quiet', '--tags', url.href, '+refs/heads/*:refs/remotes/origin/*');
    await git('checkout', '--quiet', '--detach', ref, '--');
  }

  if (!existsSync(join(directory, '.gitmodules'))) return;
  const lines = (await git('config', '--null', '--file=.gitmodules', '--list')).split('\0');
  const settings = new Map(lines.map((line) => line.split('\n', 2) as [string, string]));
  for (const [key, path = ''] of settings) {
    const address = key.endsWith('.path') && settings.get(key.replace(/path$/, 'url'));
    if (!address) continue;
    const [, commit, name] = /^160000 commit (\w+)\t(.*)\0$/.exec(await git('ls-tree', '-z', 'HEAD', '--', path)) ?? [];
    if (name !== path) continue;
    const absolute = /^\.\.?\//.test(address) ? new URL(address, `${url.href}/`).href : address;
    const location = parseLocation(`git::${absolute}`, url);
    if ('source' in location && 'git' in location.source)
      await checkOut(new URL(location.source.git), commit, join(directory, path), { ...options, signal });
  }
}

/** An older lock was left by a fetch that was killed. */
const LOCKED_MS = 10 * 60_000;

/**
 * Brings a bare mirror up to date with the branches and tags of a repository, or creates it. Deleted tags stay, as stored
 * versions do.
 * @throws STORAGE, or as `checkOut`
 */
export async function updateMirror(url: URL, directory: string, options: GitOptions): Promise<void> {
  const isNew = !existsSync(directory);
  const scratch = join(dirname(directory), 'partial'); // mirrors may have a file system of their own
  const place = isNew ? join(scratch, randomUUID()) : directory;
  try {
    void removeAbandoned(scratch);
    await mkdir(place, { recursive: true });
    const files = new DiskFiles(place, scratch);
    for await (const { path, modifiedAt } of files.walk('.'))
      if (path.endsWith('.lock') && Date.now() - modifiedAt > LOCKED_MS) await files.remove(path);
    const git = (await connect(url, undefined, place, options)).bind(null, '--bare');
    if (isNew) await git('init', '--quiet', '--template=');
    const listed = await git('ls-remote', '--symref', url.href, 'HEAD');
    const [, head] = /^ref: (\S+)\tHEAD$/m.exec(listed) ?? [];
    if (!listed) await requireRefs(git, url);
    await git('fetch', '--quiet', '--force', '--tags', '--prune', url.href, 'refs/heads/*:refs/heads/*');
    if (head) await git('symbolic-ref', 'HEAD', head);
    if (isNew) await rename(place, directory);
  } catch (error) {
    const other = otherName(url, error);
    if (other) await updateMirror(other, directory, options);
    else throw error instanceof LarderError ? error : storageError(error);
  } finally {
    if (isNew) await rm(place, { recursive: true, force: true }).catch(() => {});
  }
}

/**
 * Runs git in a mirror and yields what it writes. Git ends when the caller stops reading.
 * @param protocol the client's `Git-Protocol` header
 * @throws STORAGE when git fails
 */
export async function* readMirror(directory: string, args: string[], input: string | Buffer = '', protocol = '') {
  const env = { ...environment(), GIT_PROTOCOL: protocol };
  // Without --bare, git takes a repository around a damaged mirror for it.
  const child = spawn('git', [...SETTINGS, '--bare', ...args], { cwd: directory, env });
  await storing(() => once(child, 'spawn'));
  const ended = Promise.all([once(child, 'close'), text(child.stderr)]);
  if (child.pid) setPriority(child.pid, 10); // other requests come first
  child.stdin.on('error', () => {}).end(input);
  yield* child.stdout;
  const [[status], reason] = await ended;
  if (status === 0) return;
  throw new LarderError('STORAGE', `git cannot read the mirror of ${decodeURIComponent(basename(directory))}`, {
    hint: 'see the log; an operator can remove a damaged mirror',
    cause: new Error(reason.slice(0, 300)),
  });
}

/** Throws unless a repository has a branch or tag. Git mistakes some login pages for an empty repository. */
async function requireRefs(git: (...args: string[]) => Promise<string>, url: URL): Promise<void> {
  if (await git('ls-remote', url.href)) return;
  throw new LarderError('UPSTREAM_INVALID', `${url.host}${url.pathname} is empty or is not a git repository`);
}

/** Some hosts redirect to the name with `.git`. Git follows no redirects here, because `admit` would not see them. */
function otherName({ href, pathname }: URL, error: unknown): URL | undefined {
  return hasCode(error, 'UPSTREAM_INVALID') && !pathname.endsWith('.git') ? new URL(`${href}.git`) : undefined;
}

/** Returns a function that runs git in a directory, with the credentials for a repository, and returns what it says. */
async function connect(url: URL, ref: string | undefined, directory: string, { admit, hosts, signal }: GitOptions) {
  await admit(url);
  const host = hosts[url.host] ?? {};
  const env = environment(host, await readToken(host, url.host));
  return async (...args: string[]) => {
    const { result, stdout, stderr } = await run(args, directory, env, signal);
    if (/No space left|quota exceeded/.test(stderr)) throw storageError({ code: 'ENOSPC' });
    if (result !== 0) throw failure(url, ref, signal.aborted ? 'it takes too long' : stderr || `${result}`);
    return stdout;
  };
}

/** Returns the environment of git: without prompts, and without the settings of the machine. */
function environment(
  { username = 'git', sshKey, knownHosts, ca }: Credentials = {},
  token?: string,
): NodeJS.ProcessEnv {
  const inherited = ['PATH', 'HTTPS_PROXY', 'https_proxy', 'NO_PROXY', 'no_proxy'];
  return {
    ...Object.fromEntries(inherited.map((name) => [name, process.env[name]])),
    LC_ALL: 'C',
    GIT_ALLOW_PROTOCOL: 'https:ssh',
    GIT_TERMINAL_PROMPT: '0',
    GIT_CONFIG_NOSYSTEM: '1',
    GIT_CONFIG_GLOBAL: '/dev/null',
    GIT_CONFIG_COUNT: token ? '1' : '0',
    GIT_CONFIG_KEY_0: 'http.extraHeader',
    GIT_CONFIG_VALUE_0: `Authorization: Basic ${Buffer.from(`${username}:${token}`).toString('base64')}`,
    GIT_SSL_CAINFO: ca && resolve(ca),
    GIT_SSH_COMMAND: [
      'ssh -F none -o BatchMode=yes -o StrictHostKeyChecking=yes -o ConnectTimeout=30',
      ...(sshKey ? ['-o IdentitiesOnly=yes -i "$SSH_KEY"'] : []),
      ...(knownHosts ? ['-o "UserKnownHostsFile=\\"$SSH_KNOWN_HOSTS\\""'] : []),
    ].join(' '),
    SSH_KEY: sshKey && resolve(sshKey),
    SSH_KNOWN_HOSTS: knownHosts && resolve(knownHosts),
  };
}

/** Hosts that send less than a byte a second for a minute are given up. */
const SETTINGS = ['http.followRedirects=false', 'http.lowSpeedLimit=1', 'http.lowSpeedTime=60'].flatMap((setting) => [
  '-c',
  setting,
]);

/** Runs git in a process group of its own, so that its helpers end with it. */
async function run(args: string[], cwd: string, env: NodeJS.ProcessEnv, signal: AbortSignal) {
  const child = spawn('git', [...SETTINGS, ...args], {
    cwd,
    env,
    detached: true,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  const output = { stdout: '', stderr: '' };
  for (const name of ['stdout', 'stderr'] as const)
    child[name].setEncoding('utf8').on('data', (text) => {
      output[name] = (output[name] + text).slice(-100_000);
    });
  const kill = () => {
    try {
      if (child.pid) process.kill(-child.pid, 'SIGKILL');
    } catch {} // it has just ended
  };
  signal.addEventListener('abort', kill);
  if (signal.aborted) kill();
  const result = await new Promise((resolve) => child.once('error', resolve).once('close', resolve));
  signal.removeEventListener('abort', kill);
  return { result, ...output };
}

const MEANINGS = [
  ['UPSTREAM_REFUSED', /could not read Username|Authentication failed|error: 40[13]|Permission denied|Host key verif/],
  ['NOT_FOUND', /couldn't find remote ref|[Rr]epository .*not found|invalid reference|not a tree/],
  ['UPSTREAM_INVALID', /error: 3\d\d|not valid: is this a git repository/],
] as const;

function failure({ host, pathname }: URL, ref = 'HEAD', errors: string): LarderError {
  const [meaning = 'UPSTREAM_UNREACHABLE'] = MEANINGS.find(([, pattern]) => pattern.test(errors)) ?? [];
  // These errors mean "not found" only when the caller named the commit. Otherwise the host advertised it.
  const code = COMMIT.test(ref) && /not our ref|unadvertised object/.test(errors) ? 'NOT_FOUND' : meaning;
  const useless = /^(?:\s*$|fatal: Could not read from|Please make sure|and the repository)/;
  const reason = errors.split('\n').findLast((line) => !useless.test(line)) ?? 'git does not say why';
  return new LarderError(code, `git cannot fetch ${ref} of ${host}${pathname}: ${reason.slice(0, 300)}`, {
    hint: code === 'UPSTREAM_REFUSED' ? `check the credentials configured for ${host} under git` : undefined,
  });
}
