import { setTimeout as delay } from 'node:timers/promises';
import * as z from 'zod';
import type { Background } from '../common/background.ts';
import { type ErrorCode, hasCode } from '../common/errors.ts';
import { parseDisposable } from '../common/json.ts';
import type { SharedParts } from '../kinds/kind.ts';
import { fetchTrees, nameOf, rightsOf } from '../kinds/modules/fetch-source.ts';
import { hostnameIn, moduleLayout, recordBeside } from '../kinds/modules/layout.ts';
import { hasGitCredentials } from '../settings/schema.ts';
import { parseStored } from '../storage/state.ts';
import { GITHUB_HOST } from '../upstream/credentials/github-credential.ts';
import { Remote, type RemoteOptions, type Rights } from '../upstream/git/remote.ts';
import type { ModuleSource } from '../upstream/registry/module-source.ts';
import type { Upstream } from '../upstream/upstream.ts';

const STATE = 'state/private-packages.json';
const AGAIN_AFTER_MS = 3_600_000;
/** How long a download waits for the check of its package. */
const CHECK_WAIT_MS = 20_000;
const SAVE_EVERY = 50;
/** How a host denies a request with credentials. A login page is no denial, because it may come from a failing gateway. */
const DENIED: readonly ErrorCode[] = ['UPSTREAM_REFUSED', 'NOT_FOUND'];
/** Without credentials, a login page (UPSTREAM_INVALID) is how some hosts deny a private repository. */
const DENIED_WITHOUT_CREDENTIALS: readonly ErrorCode[] = [...DENIED, 'UPSTREAM_INVALID'];

const recordSchema = z.object({ location: z.object({ source: z.looseObject({}).optional() }).optional() });
const stateSchema = z.object({ withheld: z.array(z.unknown()), pending: z.array(z.string()) });

/**
 * Removes packages that were made with git credentials which their registry may not use; 0.2 used them for every
 * registry. The store does not say which these are, so each package is fetched once more, without the credentials. It
 * stays unless a repository answers with them and not without. The same happens after `git.HOST.registries` has changed.
 */
export class PrivatePackages {
  /** The packages without a verdict, by path, each with its last check. */
  private readonly pending = new Map<string, Promise<void> | undefined>();
  /** For each registry, the git hosts whose credentials it may not use. */
  private readonly withheld: (readonly [registry: string, hosts: string[]])[];
  private listing: Promise<void> | undefined;

  constructor(
    private readonly parts: Omit<SharedParts, 'confirmPackage'>,
    private readonly isSealed: () => boolean,
    private readonly registries: readonly Upstream[],
  ) {
    const hosts = parts.config.git;
    const secured = Object.entries(hosts).flatMap(([name, host]) => (hasGitCredentials(host) ? name : []));
    this.withheld = registries.flatMap((registry) => {
      const closed = secured.filter((host) => rightsOf(registry, hosts, { host }).withheld);
      return closed.length > 0 ? [[registry.hostname, closed] as const] : [];
    });
  }

  /** Checks all packages in the background, and again each hour those whose hosts could not be asked. */
  start(background: Background): void {
    let first: Promise<void> | undefined = this.checkAll(); // at once, because `confirm` waits for its listing
    first.catch(() => {});
    const check = (): Promise<void> => {
      const checking = first ?? this.checkAll();
      first = undefined;
      return checking;
    };
    background.every('checking stored packages for private files', AGAIN_AFTER_MS, check, 0);
  }

  /** Checks a package that a client is about to get, unless that has been done. */
  async confirm(path: string): Promise<void> {
    await this.listing?.catch(() => {});
    if (this.pending.has(path)) await Promise.race([this.check(path), delay(CHECK_WAIT_MS, undefined, { ref: false })]);
  }

  private async checkAll(): Promise<void> {
    this.listing = this.list();
    await this.listing;
    if (this.pending.size === 0) return;
    for (const [index, path] of [...this.pending.keys()].entries()) {
      if (this.isSealed()) break;
      if (this.pending.has(path)) await this.check(path);
      if ((index + 1) % SAVE_EVERY === 0) await this.save();
    }
    await this.save();
    if (this.pending.size > 0)
      this.parts.logger.warn('some packages are not checked for private files yet', {
        count: this.pending.size,
        list: STATE,
      });
  }

  private async list(): Promise<void> {
    const { files } = this.parts;
    // Without the file, or with a damaged one, all packages are checked.
    const { withheld = [], pending = [] } = parseDisposable(stateSchema, await files.readText(STATE)) ?? {};
    if (JSON.stringify(withheld) === JSON.stringify(this.withheld)) {
      for (const path of pending) this.pending.set(path, undefined);
      return;
    }
    for (const [registry] of this.withheld) {
      for await (const { path } of files.walk(moduleLayout.directoryOf(registry)))
        if (moduleLayout.isArtifact(path)) this.pending.set(path, undefined);
    }
    await this.save();
  }

  private save(): Promise<void> {
    return this.parts.files.writeText(
      STATE,
      JSON.stringify({ withheld: this.withheld, pending: [...this.pending.keys()] }),
    );
  }

  private check(path: string): Promise<void> {
    const { catalog, logger } = this.parts;
    const check = async (): Promise<void> => {
      const repository = await this.findPrivateRepository(path);
      if (repository) {
        await catalog.remove(moduleLayout.hashPathOf(path));
        await catalog.remove(path);
        logger.warn('a package with files of a private repository was removed', { path, repository });
      }
      this.pending.delete(path);
    };
    const checking =
      this.pending.get(path) ??
      check().catch((error) => void logger.debug('a package cannot be checked', { path, error }));
    this.pending.set(path, checking);
    return checking;
  }

  private async findPrivateRepository(path: string): Promise<string | undefined> {
    const { files, upstreamClient: client, packer, config } = this.parts;
    const recordPath = recordBeside(path);
    const record = parseStored(recordPath, recordSchema, (await files.readText(recordPath)) ?? '{}');
    const source = record.location?.source as ModuleSource | undefined;
    const registry = this.registries.find(({ hostname }) => hostnameIn(path) === hostname);
    if (!registry || !source || !('git' in source)) return undefined;
    return packer.work(nameOf(source, this.parts.secrets), async (workspace) => {
      let last = new URL(source.git);
      const rightsFor = (url: URL): Rights => {
        last = url;
        return rightsOf(registry, config.git, url);
      };
      const without = { ...workspace, client, hosts: config.git, rightsFor };
      const canFetch = (): Promise<boolean> =>
        isGranted(fetchTrees(new URL(source.git), source.ref, without), DENIED_WITHOUT_CREDENTIALS);
      // Try twice, because a single login page would end the fetch before it reaches a private submodule.
      if ((await canFetch()) || (await canFetch())) return undefined;
      // Its tag or the whole repository may have been deleted.
      const url = last;
      const canList = (options: RemoteOptions, denied: readonly ErrorCode[]): Promise<boolean> =>
        isGranted(new Remote(url, options).requireRefs(workspace.scratch), denied, url);
      if (await canList(without, DENIED_WITHOUT_CREDENTIALS)) return undefined;
      const allRights = (): Rights => ({ privateNetwork: registry.privateNetwork, withheld: undefined });
      const isPrivate = await canList({ ...without, rightsFor: allRights }, DENIED);
      return isPrivate ? url.host + url.pathname : undefined;
    });
  }
}

/** Returns whether a host gives what it is asked for. Throws when it cannot be asked, or refuses for a limit. */
async function isGranted(request: Promise<unknown>, denied: readonly ErrorCode[], url?: URL): Promise<boolean> {
  try {
    await request;
    return true;
  } catch (error) {
    if (!hasCode(error, ...denied)) throw error;
    // GitHub answers 401 or 404 for a private repository. Its 403 is about the IP address.
    const isAboutAddress = url?.host === GITHUB_HOST && error.answer?.status === 403;
    if (!isAboutAddress && error.answer?.meaning !== 'anonymous limit') return false;
    throw error;
  }
}
