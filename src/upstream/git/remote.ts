import { randomUUID } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { mkdir, rm, rmdir, writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { withTimeout } from '../../async.ts';
import { LarderError } from '../../errors.ts';
import { readToken } from '../../settings/schema.ts';
import { storing } from '../../storage/files.ts';
import { MAX_REDIRECTS, type UpstreamClient } from '../http-client.ts';
import { readAuthorities, readCertificates } from '../trust.ts';
import { basicLogin } from '../tunnel.ts';
import type { Upstream } from '../upstream.ts';
import { type Connection, environmentOf, type GitHost } from './connection.ts';
import { requestRefs } from './ls-refs.ts';
import { GitError, runGit } from './process.ts';

/** A git host that has not listed its refs after this time counts as silent. */
export const SILENT_GIT_MS = 7_000;

export interface RemoteOptions {
  /** By hostname, with the port unless it is the usual one. */
  readonly hosts: Readonly<Record<string, GitHost>>;
  readonly client: UpstreamClient;
  /** A directory for temporary files. */
  readonly scratch: string;
  /** Asked for each repository, submodule and redirect. */
  readonly rightsFor: (url: URL) => Rights;
  /** Is awaited before anything is fetched from a URL into a local repository. */
  readonly beforeDownload?: (url: URL, directory: string) => Promise<void>;
  readonly signal: AbortSignal;
}

export interface Rights {
  /** Whether the repository may be at a private address. */
  readonly privateNetwork: boolean;
  /** Set when the credentials of its host may not be used. Says how an operator can allow that. */
  readonly withheld: string | undefined;
}

/** The rights of a repository that an operator has named. */
export const ALL_RIGHTS: Rights = { privateNetwork: true, withheld: undefined };

interface WatchOptions {
  readonly signal: AbortSignal;
  readonly isDownload: boolean;
  /** Tries to get the output of the command in a faster way. Git runs when this resolves to undefined. */
  readonly withoutGit?: (connection: Connection, signal: AbortSignal) => Promise<string | undefined>;
}

/** A repository at its host. Git itself follows no redirect: each hop is admitted here and gets its own credentials. */
export class Remote {
  /** @param ref what is wanted, for error messages */
  constructor(
    private url: URL,
    readonly options: RemoteOptions,
    private readonly ref = 'HEAD',
  ) {}

  /**
   * Runs git in a local repository, with this one as `origin`.
   * @throws UPSTREAM_UNREACHABLE, UPSTREAM_REFUSED, UPSTREAM_INVALID, NOT_FOUND, SEALED, STORAGE
   */
  run(directory: string, ...args: string[]): Promise<string> {
    return this.watchTrouble(() => this.runWatched(directory, args, { signal: this.options.signal, isDownload: true }));
  }

  /** Creates an empty local repository to fetch into. @throws as `run` */
  async initialize(directory: string): Promise<void> {
    await this.runOnce(await this.connect(), this.options.signal, directory, ['init', '--quiet', '--template=']);
  }

  /**
   * Returns what `ls-remote` says about HEAD and the refs that begin with one of the prefixes.
   * @param limitMs ends the wait for a silent host
   * @throws as `run`
   */
  listRefs(directory: string, prefixes: readonly string[], limitMs?: number): Promise<string> {
    const { client, signal } = this.options;
    const until = limitMs ? withTimeout(signal, limitMs) : signal;
    const args = ['ls-remote', '--symref', 'origin', 'HEAD', ...prefixes.map((prefix) => `${prefix}*`)];
    const withoutGit = (connection: Connection, ended: AbortSignal): Promise<string | undefined> =>
      requestRefs(client, connection, prefixes, withTimeout(ended, SILENT_GIT_MS));
    return this.watchTrouble(() => this.runWatched(directory, args, { signal: until, isDownload: false, withoutGit }));
  }

  /** Notes a failure for `status`. */
  private watchTrouble<T>(work: () => Promise<T>): Promise<T> {
    const { url } = this;
    return work().catch((error) => {
      this.options.client.health.noteLastTrouble(url, { hostname: 'git', gitHost: url.host }, error);
      throw error;
    });
  }

  /** Follows redirects, and notes how each host answers. */
  private async runWatched(
    directory: string,
    args: readonly string[],
    { signal, isDownload, withoutGit }: WatchOptions,
  ): Promise<string> {
    const { client } = this.options;
    const asked = new Set<string>();
    while (asked.size <= MAX_REDIRECTS) {
      // Stop at the first repeated URL, because each redirect costs two git processes. Without cookies, a loop never ends.
      if (asked.has(this.url.href)) throw this.invalid('redirects in a loop');
      asked.add(this.url.href);
      const connection = await this.connect();
      if (isDownload) await this.options.beforeDownload?.(this.url, directory);
      const restarting = new AbortController();
      const attempt = async (until: AbortSignal): Promise<string | URL> => {
        const output = await withoutGit?.(connection, until);
        if (output !== undefined) return output;
        client.admit(connection.upstream, connection.target); // the mirror may have been sealed meanwhile
        return this.runOnce(connection, until, directory, args);
      };
      const run = (): Promise<string | URL> =>
        attempt(AbortSignal.any([signal, restarting.signal])).catch((error) => {
          if (!restarting.signal.aborted) throw error;
          return attempt(signal);
        });
      // A large fetch can itself make its host look silent, so only one that has received nothing is ended.
      const restart = (isBack: boolean): void => {
        if (isBack && !isReceiving(directory)) restarting.abort();
      };
      const probe = (): Promise<void> => this.watchTrouble(() => this.probe(connection));
      const request = {
        url: connection.target,
        upstream: connection.upstream,
        isDownload,
        probe,
        restart,
        cancelled: this.options.signal,
      };
      const result = await client.health.watch(request, run);
      if (typeof result === 'string') return result;
      this.url = result;
    }
    throw this.invalid(`redirects more than ${MAX_REDIRECTS} times`);
  }

  /** Asks the host for the HEAD of the repository. It may be called when the work that has failed is long over. */
  private async probe(connection: Connection): Promise<void> {
    const { client, scratch } = this.options;
    client.admit(connection.upstream, connection.target);
    const wasRemoved = await mkdir(scratch).then(
      () => true,
      () => false,
    );
    try {
      await this.runOnce(connection, AbortSignal.timeout(SILENT_GIT_MS), scratch, ['ls-remote', 'origin', 'HEAD']);
    } finally {
      if (wasRemoved) await rmdir(scratch).catch(() => {});
    }
  }

  /** Returns what git writes, or the repository that a redirect leads to. */
  private async runOnce(
    connection: Connection,
    signal: AbortSignal,
    directory: string,
    args: readonly string[],
  ): Promise<string | URL> {
    const caFile = resolve(this.options.scratch, randomUUID());
    const { network } = this.options.client;
    const env = environmentOf(network, connection, caFile);
    const trusted = network.gitAuthorities(connection.upstream.certificates().ca);
    try {
      await storing(() => writeFile(caFile, `${trusted.join('\n')}\n`));
      return await runGit(directory, args, { env, signal });
    } catch (error) {
      if (!(error instanceof GitError)) throw error;
      if (!/returned error: 30[12378]/.test(error.stderr))
        throw this.failure(network.secrets.hide(error.stderr, connection.target.host));
      return await this.followRedirect(directory, connection, { env, signal });
    } finally {
      await rm(caFile, { force: true }).catch(() => {});
    }
  }

  /** Throws unless the repository has a branch or tag. Git mistakes some login pages for an empty repository. */
  async requireRefs(directory: string): Promise<void> {
    if (!(await this.run(directory, 'ls-remote', '--heads', '--tags', 'origin')))
      throw this.invalid('is empty or is not a git repository');
  }

  /** Chooses the target and the credentials, and has the target admitted. */
  async connect(): Promise<Connection> {
    const { url, options } = this;
    const rights = options.rightsFor(url);
    const host = settingsOf(options.hosts, url);
    const target = targetOf(options.hosts, url, rights);
    const token = rights.withheld ? undefined : await readToken(host, url.host);
    const authorization = token && basicLogin(host.username ?? 'git', token);
    const upstream = gitUpstream(options.client.network.variables, url.host, host, rights);
    await options.client.admitProgram(upstream, target);
    return { target, host, authorization, upstream };
  }

  toString(): string {
    return this.url.host + this.options.client.network.secrets.hide(this.url.pathname, this.url.host); // a stand-in may have redirected to itself
  }

  /** Returns the repository that a redirect leads to. Git tells that only in its trace. */
  private async followRedirect(
    directory: string,
    { target, host }: Connection,
    { env, signal }: { env: NodeJS.ProcessEnv; signal: AbortSignal },
  ): Promise<URL> {
    const tracing = { env: { ...env, GIT_TRACE_CURL: '1', GIT_TRACE_CURL_NO_DATA: '1' }, signal };
    const trace = await runGit(directory, ['ls-remote', 'origin', 'HEAD'], tracing).catch((error) => error.stderr);
    const [, location] = /<= Recv header: location: *(\S+)/i.exec(trace) ?? [];
    const next = location && URL.parse(location, `${target.href}/info/refs`);
    if (!next) throw this.invalid('redirects without saying where');
    if (next.protocol !== 'https:') throw this.invalid(`redirects from https to ${next.protocol}//${next.host}`);
    if (!next.pathname.endsWith('/info/refs'))
      throw this.invalid(`redirects to a page of ${next.host}, such as a login`);
    const href = next.origin + next.pathname.slice(0, -'/info/refs'.length);
    if (host.url && href.startsWith(`${host.url}/`))
      return new URL(`https://${this.url.host}${href.slice(host.url.length)}`);
    return new URL(href);
  }

  private invalid(what: string): LarderError {
    return new LarderError('UPSTREAM_INVALID', `${this} ${what}`);
  }

  private failure(stderr: string): LarderError {
    const { url, ref, options } = this;
    const [meaning = 'UPSTREAM_UNREACHABLE', , fix] = MEANINGS.find(([, pattern]) => pattern.test(stderr)) ?? [];
    // These errors mean "not found" only when the caller named the commit. Otherwise the host advertised it.
    const code = /^[0-9a-f]{40}$/i.test(ref) && /not our ref|unadvertised object/.test(stderr) ? 'NOT_FOUND' : meaning;
    const useless = /^(?:\s*$|fatal: Could not read from|Please make sure|and the repository)/;
    const lines = stderr.split('\n').filter((line) => !useless.test(line));
    const said = new Set([lines.find((line) => line.startsWith('remote: ')), lines.at(-1) ?? 'git does not say why']);
    const reason = [...said]
      .join(' ')
      .trim()
      .replace(/\/\/[^/@\s]*@/g, '//'); // without the password of a proxy
    const withheld = code === 'UPSTREAM_REFUSED' ? options.rightsFor(url).withheld : undefined;
    return new LarderError(code, `git cannot fetch ${ref} of ${this}: ${reason.slice(0, 400)}`, {
      hint: withheld ?? fix?.replace('HOST', url.host),
      isHostDown: code === 'UPSTREAM_UNREACHABLE' && NO_ANSWER.test(stderr),
      needsFullFetch: /support shallow|invalid refspec/.test(stderr),
    });
  }
}

/** What curl, ssh and `streamGit` say about a host that cannot be reached. A status of 502 to 504 comes from its gateway. */
const NO_ANSWER =
  /unable to access(?!.*returned error)|error: (?:429|50[234])|^ssh: |kex_exchange|timed out|too slow|takes too long/im;

const MEANINGS = [
  ['BLOCKED', /^remote: (?=.* is blocked: ).*\n.*error: 410/m, undefined], // by another Larder
  [
    'UPSTREAM_REFUSED',
    /could not read Username|Authentication failed|error: 401/,
    'the host wants a login, or has refused the one it got; check the credentials configured for HOST under git',
  ],
  [
    'UPSTREAM_REFUSED',
    /error: 403|Permission denied|Host key verif/,
    'check the credentials configured for HOST under git',
  ],
  ['NOT_FOUND', /couldn't find remote ref|[Rr]epository .*not found/, undefined],
  ['UPSTREAM_INVALID', /error: 508/, 'the request came back to a mirror that it had passed; check git.HOST.url'],
  ['UPSTREAM_INVALID', /error: 3\d\d|not valid: is this a git repository/, undefined],
  ['UPSTREAM_UNREACHABLE', /certificate/, 'set git.HOST.ca to the CA that the host, or your proxy, uses'],
] as const;

/** Whether git has begun to write a pack into a repository. */
function isReceiving(directory: string): boolean {
  try {
    return readdirSync(resolve(directory, 'objects/pack')).some((name) => name.startsWith('tmp_'));
  } catch {
    return false; // it is no repository, as for `ls-remote`
  }
}

/** Returns the settings of a repository's host; none when it is not configured. */
export function settingsOf(hosts: RemoteOptions['hosts'], { host }: Pick<URL, 'host'>): GitHost {
  return (Object.hasOwn(hosts, host) && hosts[host]) || {};
}

/** Returns where a repository is asked for, which is at a stand-in if its host has one. */
export function targetOf(hosts: RemoteOptions['hosts'], url: URL, { withheld }: Pick<Rights, 'withheld'>): URL {
  const standIn = settingsOf(hosts, url).url;
  if (standIn) return new URL(standIn + url.pathname);
  return withheld ? overHttps(url) : url; // ssh cannot ask anonymously, and it would try the keys of the machine
}

/** Returns the HTTPS address of a repository that may be named by its ssh address. */
export function overHttps(url: URL): URL {
  return url.protocol === 'ssh:' ? new URL(`https://${url.hostname}${url.pathname}`) : url;
}

/** Describes a git host for the requests that the mirror sends itself. */
export function gitUpstream(
  variables: NodeJS.ProcessEnv,
  name: string,
  host: GitHost,
  { privateNetwork, withheld }: Rights,
): Upstream {
  return {
    hostname: 'git', // a label of metrics, and modules can name any host
    gitHost: name,
    token: async () => undefined,
    loginSetting: withheld ? `git.${name}.token and .registries` : `git.${name}.token`,
    forwardsToken: false,
    certificates: () => ({ ca: readTrusted(variables, name, host), cert: undefined, key: undefined }),
    privateNetwork: privateNetwork || host.url !== undefined, // an operator has named it
    signatures: 'ignore',
  };
}

/** Returns the CA certificates that git trusts beside the common ones, in PEM format. */
function readTrusted(variables: NodeJS.ProcessEnv, name: string, { ca }: GitHost): string {
  const fromEnvironment = readAuthorities(variables['GIT_SSL_CAINFO'] ?? '');
  return [...fromEnvironment, readCertificates(`git.${name}`, { ca }).ca ?? ''].join('\n');
}
