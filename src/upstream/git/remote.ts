import { randomUUID } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { mkdir, rm, rmdir, writeFile } from 'node:fs/promises';
import { resolve } from 'node:path';
import { withTimeout } from '../../common/async.ts';
import { explain, LarderError, unlessThrown } from '../../common/errors.ts';
import { responsiveTimeoutSignal } from '../../common/responsive-time.ts';
import { canonicalHostname } from '../../settings/hosts.ts';
import { storing } from '../../storage/files.ts';
import { GITHUB_HOST } from '../credentials/github-credential.ts';
import { identityOf } from '../health/identity.ts';
import { isPassedOn, pauseError } from '../health/pause.ts';
import { MAX_REDIRECTS, type UpstreamClient } from '../http-client.ts';
import { readAuthorities, readCertificates } from '../network/trust.ts';
import type { Upstream } from '../upstream.ts';
import { type Connection, environmentOf, type GitHost } from './connection.ts';
import { isAnonymousLimit, readFailure } from './failures.ts';
import { type Destination, Logins } from './login.ts';
import { requestRefs } from './ls-refs.ts';
import { countObjectBytes } from './object-bytes.ts';
import { GitError, runGit } from './process.ts';
import { readTrace, TRACING, type TracedAnswer } from './trace.ts';

export interface RemoteOptions {
  /** By hostname, with the port unless it is the usual one. */
  readonly hosts: Readonly<Record<string, GitHost>>;
  readonly client: UpstreamClient;
  /** A directory for temporary files. */
  readonly scratch: string;
  /** Is called for each repository, submodule and redirect. */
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
  private readonly logins: Logins;

  /** @param ref the ref to fetch, for error messages */
  constructor(
    private url: URL,
    readonly options: RemoteOptions,
    private readonly ref = 'HEAD',
  ) {
    this.logins = new Logins(options.client);
  }

  /**
   * Runs git in a local repository, with this one as `origin`.
   * @throws UPSTREAM_UNREACHABLE, UPSTREAM_REFUSED, UPSTREAM_INVALID, NOT_FOUND, SEALED, STORAGE
   */
  run(directory: string, ...args: string[]): Promise<string> {
    return this.watchTrouble(() => this.runWatched(directory, args, { signal: this.options.signal, isDownload: true }));
  }

  /** Runs `git fetch`, and logs by how much the local repository has grown. @throws as `run` */
  async fetch(directory: string, ...args: string[]): Promise<void> {
    const { client, hosts } = this.options;
    const startedAt = performance.now();
    const before = await countObjectBytes(directory);
    await this.run(directory, 'fetch', ...args);
    const bytes = Math.max(0, (await countObjectBytes(directory)) - before); // git may have repacked
    const from = targetOf(hosts, this.url, ALL_RIGHTS);
    client.network.log.fetchedFromGit({ repository: `${this}` }, from, bytes, startedAt);
  }

  /** Creates an empty local repository to fetch into. @throws as `run` */
  async initialize(directory: string): Promise<void> {
    await this.locate();
    await runGit(directory, ['init', '--quiet', '--template='], { signal: this.options.signal });
  }

  /**
   * Returns what `ls-remote` says about HEAD and the refs that begin with one of the prefixes.
   * @param limitMs ends the wait for a silent host. A host that is known to be slow gets `documentMs` instead.
   * @throws as `run`
   */
  async listRefs(directory: string, prefixes: readonly string[], limitMs?: number): Promise<string> {
    const { client, signal, hosts } = this.options;
    const host = client.health.of(() => [targetOf(hosts, this.url, this.options.rightsFor(this.url))], 'git');
    const isSlow = host.findTrouble()?.kind === 'slow';
    const until = limitMs ? withTimeout(signal, isSlow ? client.timing.documentMs : limitMs) : signal;
    const args = ['ls-remote', '--symref', 'origin', 'HEAD', ...prefixes.map((prefix) => `${prefix}*`)];
    const withoutGit = (connection: Connection, ended: AbortSignal): Promise<string | undefined> =>
      requestRefs(client, connection, prefixes, withTimeout(ended, client.timing.silentGitMs));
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

  /** Follows redirects, and reports the outcome of each request to the health of its host. */
  private async runWatched(
    directory: string,
    args: readonly string[],
    { signal, isDownload, withoutGit }: WatchOptions,
  ): Promise<string> {
    const { client } = this.options;
    const asked = new Set<string>();
    while (asked.size <= MAX_REDIRECTS) {
      // Stop at the first repeated URL, because each redirect costs a git process. Without cookies, a loop never ends.
      if (asked.has(this.url.href)) throw this.invalid('redirects in a loop');
      asked.add(this.url.href);
      const destination = await this.locate();
      if (isDownload) await this.options.beforeDownload?.(this.url, directory);
      const restarting = new AbortController();
      const attempt = (until: AbortSignal): Promise<string | URL> =>
        this.logins.use(
          destination,
          until,
          async (connection) =>
            (await withoutGit?.(connection, until)) ?? this.runOnce(connection, until, directory, args),
        );
      const run = (): Promise<string | URL> =>
        attempt(AbortSignal.any([signal, restarting.signal])).catch((error) => {
          if (!restarting.signal.aborted) throw error;
          return attempt(signal);
        });
      // A large fetch can itself make its host look silent, so a fetch is restarted only if it has received nothing.
      const restart = (isBack: boolean): void => {
        if (isBack && !isReceiving(directory)) restarting.abort();
      };
      const probe = (isPatient: boolean): Promise<void> => this.watchTrouble(() => this.probe(destination, isPatient));
      const request = {
        url: destination.target,
        upstream: destination.upstream,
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

  /** Requests the repository's HEAD to test the host. This may run long after the failed fetch has ended. */
  private async probe(destination: Destination, isPatient: boolean): Promise<void> {
    const { client, scratch } = this.options;
    const signal = responsiveTimeoutSignal(isPatient ? client.timing.documentMs : client.timing.silentGitMs);
    const wasRemoved = await mkdir(scratch).then(
      () => true,
      () => false,
    );
    try {
      const args = ['ls-remote', 'origin', 'HEAD'];
      await this.logins.use(destination, signal, (connection) => this.runOnce(connection, signal, scratch, args));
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
    const { client } = this.options;
    const { network } = client;
    const env = { ...environmentOf(network, connection, caFile, client.stallMs), ...TRACING };
    const trusted = network.gitAuthorities(connection.upstream.certificates().ca);
    const logResult = network.log.begin(`git ${args[0]}`, connection.target);
    const onResponse = (stderr: string): void => {
      if (readTrace(stderr).answers.length > 0) client.health.noteProgress(connection.target);
    };
    try {
      await storing(() => writeFile(caFile, `${trusted.join('\n')}\n`));
      await client.admitNow(connection.upstream, connection.target, connection.authorization);
      const output = await runGit(directory, args, { env, signal, onResponse });
      logResult?.({});
      return output;
    } catch (error) {
      if (!(error instanceof GitError)) throw error;
      const { messages, answers } = readTrace(error.stderr);
      if (/returned error: 30[12378]/.test(messages)) {
        logResult?.({ status: answers.at(-1)?.statusCode });
        return this.readRedirect(connection, answers.at(-1)?.headers['location']);
      }
      const failure = await this.failure(connection, network.secrets.hide(messages, connection.target.host), answers);
      logResult?.({ error: failure });
      throw failure;
    } finally {
      await rm(caFile, { force: true }).catch(() => {});
    }
  }

  /** Returns the branches and tags, as `ls-remote` lists them. Throws if the repository has none. */
  async requireRefs(directory: string): Promise<string> {
    const list = (): Promise<string> => this.run(directory, 'ls-remote', '--heads', '--tags', 'origin');
    const listed = (await list()) || (await list()); // a gateway may send its login page only once
    if (!listed) throw this.noRefs();
    return listed;
  }

  /** Returns the error for a response without refs. Git mistakes some login pages for an empty repository. */
  noRefs(): LarderError {
    return this.invalid('is empty or is not a git repository');
  }

  /** Calls a function with a connection to the repository, as `Logins.use` does. @throws as `run` */
  async connect<T>(work: (connection: Connection) => Promise<T>): Promise<T> {
    return this.logins.use(await this.locate(), this.options.signal, work);
  }

  /** Chooses the URL to fetch and its settings. @throws when the seal or the rules for private addresses forbid it */
  private async locate(): Promise<Destination> {
    const { url, options } = this;
    const { client } = options;
    const rights = options.rightsFor(url);
    const own = settingsOf(options.hosts, url);
    const host = url.host === GITHUB_HOST && !own.url ? { ca: client.github.settings.ca, ...own } : own;
    const target = targetOf(options.hosts, url, rights);
    const upstream = gitUpstream(client.network.variables, url.host, host, rights);
    await client.admitProgram(upstream, target);
    return { name: url.host, target, host, upstream, mayUseCredentials: rights.withheld === undefined };
  }

  toString(): string {
    return this.url.host + this.options.client.network.secrets.hide(this.url.pathname, this.url.host); // a replacement URL may have redirected to itself
  }

  /** Returns the repository that a redirect leads to. */
  private readRedirect({ target, host }: Connection, location: string | undefined): URL {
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

  /** Converts git's error output to an error, and records a pause if the host has asked for one. */
  private async failure(connection: Connection, messages: string, answers: TracedAnswer[]): Promise<LarderError> {
    const { url, ref, options } = this;
    const { target, authorization, upstream } = connection;
    const failed = `git cannot fetch ${ref} of ${this}`;
    const last = answers.at(-1);
    const identity = await identityOf(upstream, authorization);
    const refusal = last && { ...last, url: target, text: messages, identity };
    const pause = refusal && (await options.client.health.notePause(upstream, refusal));
    const { code, reason, ...details } = readFailure(messages, last?.statusCode, url.host, ref);
    if (refusal && pause) {
      const paused = pauseError(target.host, pause);
      return new LarderError(paused.code, `${failed}: ${isPassedOn(refusal) ? reason : paused.message}`, paused);
    }
    if (target.host === GITHUB_HOST && !authorization && isAnonymousLimit(messages, answers)) {
      const failure = this.logins.findFailure(target);
      const hint = failure
        ? `the credentials for GitHub did not help: ${explain(failure)}`
        : 'set github.token or github.app; they raise the limit, and open no private repository';
      const message = `${failed}: ${GITHUB_HOST} limits git without credentials, and has refused this IP address`;
      return new LarderError('UPSTREAM_REFUSED', message, {
        hint,
        answer: { status: 401, meaning: 'anonymous limit' },
      });
    }
    return new LarderError(code, `${failed}: ${reason}`, {
      ...details,
      hint: (code === 'UPSTREAM_REFUSED' && this.explainWithheld(connection)) || details.hint,
    });
  }

  /** If configured credentials were not sent for this repository, returns a hint on how an operator can allow them. */
  private explainWithheld({ target, authorization }: Connection): string | undefined {
    const { client, rightsFor } = this.options;
    if (authorization) return undefined;
    const isOnlyForPublic = target.host === GITHUB_HOST && client.github.isSet;
    const needsPrivate = `${client.github} opens private repositories only with git.${GITHUB_HOST}.private: true`;
    return rightsFor(this.url).withheld ?? (isOnlyForPublic ? needsPrivate : undefined);
  }
}

/** Whether git has begun to write a pack into a repository. */
function isReceiving(directory: string): boolean {
  // The directory may be no repository, as for `ls-remote`.
  const names = unlessThrown(() => readdirSync(resolve(directory, 'objects/pack'))) ?? [];
  return names.some((name) => name.startsWith('tmp_'));
}

/** Returns the settings of a repository's host; none when it is not configured. */
export function settingsOf(hosts: RemoteOptions['hosts'], { host }: Pick<URL, 'host'>): GitHost {
  // Unlike an HTTPS URL, an ssh URL keeps its capitals and the port 443.
  const name = Object.hasOwn(hosts, host) ? host : canonicalHostname(host);
  return (Object.hasOwn(hosts, name) && hosts[name]) || {};
}

/** Returns the URL that a repository is fetched from, which is below the replacement URL if its host has one. */
export function targetOf(hosts: RemoteOptions['hosts'], url: URL, { withheld }: Pick<Rights, 'withheld'>): URL {
  const replacementUrl = settingsOf(hosts, url).url;
  if (replacementUrl) return new URL(replacementUrl + url.pathname);
  return withheld ? overHttps(url) : url; // ssh is never anonymous, and it would try the keys of the machine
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
    loginSetting: withheld ? `git.${name}.token, and .registries unless the registry is public` : `git.${name}.token`,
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
