import { existsSync } from 'node:fs';
import { buffer } from 'node:stream/consumers';
import type { MetadataCache } from '../../cache/metadata-cache.ts';
import { hasCode, ignoreNotFound, LarderError } from '../../common/errors.ts';
import type { Download } from '../../mirror/download.ts';
import type { View } from '../../mirror/view.ts';
import type { Workspace } from '../../upstream/archives/module-packer.ts';
import { createCounter } from '../../upstream/archives/unpack.ts';
import { findCommit, type Revision, readTrees, type Tree } from '../../upstream/git/checkout.ts';
import { type DirectoryAt, findDirectories } from '../../upstream/git/directories.ts';
import { fetchAll } from '../../upstream/git/fetch.ts';
import { fetchLargeFiles, type Pointer, refOf } from '../../upstream/git/lfs.ts';
import { listMoves, MOVES } from '../../upstream/git/moves.ts';
import { findObjects, runGit, streamGit } from '../../upstream/git/process.ts';
import { targetOf } from '../../upstream/git/remote.ts';
import { explainBypass } from '../../upstream/git/spelling.ts';
import { keepTaggedCommits, listTags, type Tag } from '../../upstream/git/tags.ts';
import { listTreeFiles, type TreeFile } from '../../upstream/git/tree-files.ts';
import type { SharedParts } from '../kind.ts';
import { addressOf, isRepositoryPath, repositoryUrl } from './address.ts';
import { type FetchParts, type FetchWork, fetchIntoClone } from './fetch-into-clone.ts';

const COMMIT = /^[0-9a-f]{40}$/;

/** The files of a commit. */
export interface Checkout extends Omit<Download, 'open'> {
  /** Call it after `store`. */
  list(): Promise<TreeFile[]>;
}

export interface RepositoryParts extends FetchParts, Pick<SharedParts, 'packer' | 'freshness' | 'timing' | 'logger'> {
  /** Caches when each clone was last fetched. It is only in memory, because each replica has its own clones. */
  readonly refreshed: MetadataCache;
}

/** A git repository of a configured host. Its local clone is updated from that host and from the store. */
export class MirroredRepository {
  /** Such as `github.com/acme/net`. */
  readonly address: string;
  /** The URL to fetch from: ssh or HTTPS, according to the settings of its host. */
  readonly url: URL;
  private readonly directory: string;

  /** @throws INVALID_ADDRESS, or a refusal of the policy */
  constructor(
    private readonly parts: RepositoryParts,
    private readonly view: View,
    url: URL,
  ) {
    const { client } = view;
    const { host } = url;
    this.address = addressOf(url);
    const path = this.address.slice(host.length + 1);
    if (!isRepositoryPath(url))
      throw new LarderError('INVALID_ADDRESS', `${host} can have no repository ${JSON.stringify(path.slice(0, 100))}`, {
        hint: 'a path has at most 200 characters, and none of \\ % ; ? # *',
      });
    const refusal = client && parts.policy.refusal(client, { kind: 'repository', address: this.address });
    if (refusal) throw refusal;
    this.url = repositoryUrl(parts.config.git, url);
    this.directory = parts.clones.directoryOf(this.address);
  }

  /**
   * Fetches what is new, unless the clone is fresh and has all the names. Callers share one fetch. A stale clone is
   * served while the host or the store is in trouble.
   * @param names branches, tags or commits that are wanted
   * @throws as `Remote.run`, INTEGRITY
   */
  async update(names: readonly string[] = []): Promise<void> {
    const { freshness, logger, refreshed } = this.parts;
    const { isSealed } = this.view;
    const storeError = await this.restore();
    const isComplete = await this.has(names);
    if (isSealed()) {
      if (isComplete) return;
      throw (
        storeError ?? new LarderError('SEALED', `the mirror is sealed and has no ${[this.address, ...names].join(' ')}`)
      );
    }
    // A fetch from a silent host must end soon, or it would keep the next one waiting when the host is back.
    const firstAnswerMs = isComplete ? this.parts.timing.silentGitMs : undefined;
    // A refusal is cached too, so that not every client request reaches the host.
    const load = (): Promise<unknown> =>
      this.fetch((remote, directory) => fetchAll(remote, directory, firstAnswerMs)).catch((error: Error) => {
        logger.warn('a repository could not be fetched', { repository: this.address, error });
        if (hasCode(error, 'UPSTREAM_UNREACHABLE')) throw error;
        return error;
      });
    // The CLIs clone without naming the tag that they want. The mirror's clone may lack that tag, so it counts as fresh
    // only briefly.
    const freshMs = isComplete ? Math.min(freshness.versions, this.parts.timing.incompleteMs) : 0;
    const { value: error } = await refreshed.read<unknown>(`repository ${this.address}`, freshMs, load, {
      isComplete: () => isComplete,
      findStored: async () => null,
      hosts: this.parts.upstreamClient.health.of(() => [this.host], 'git'),
    });
    if (isComplete || (await this.has(names))) return;
    if (error) throw error;
    // A submodule may name a commit that is in no branch or tag. Git requests one at a time.
    const [commit] = (await this.listMissing(names)).filter((name) => COMMIT.test(name));
    const args = ['--quiet', '--no-tags', '--no-write-fetch-head', 'origin', `${commit}:refs/commits/${commit}`];
    if (commit) await this.fetch((remote, directory) => remote.fetch(directory, ...args), commit).catch(ignoreNotFound);
  }

  /** The URL at which the repository is actually fetched, which identifies its host for health checks. */
  get host(): URL {
    return targetOf(this.parts.config.git, this.url, { withheld: undefined });
  }

  hasClone(): boolean {
    return existsSync(this.directory);
  }

  /**
   * Fetches what is new, and returns the tags that the host has now. Their commits stay in the clone and in the store,
   * wherever the tags move later.
   * @throws as `Remote.run`
   */
  async fetchTags(): Promise<Tag[]> {
    await this.restore();
    const firstAnswerMs = this.hasClone() ? this.parts.timing.silentGitMs : undefined;
    let tags: Tag[] = [];
    await this.fetch(async (remote, directory) => {
      tags = await listTags(directory, await fetchAll(remote, directory, firstAnswerMs));
      await keepTaggedCommits(directory);
    });
    this.parts.clones.markUsed(this.address).catch(() => {}); // the disk may be full
    return tags;
  }

  /** Returns a commit, even one outside any branch or tag. Fetches only if the store lacks it. @throws as `update` */
  async findRevision(commit: string): Promise<Revision | undefined> {
    await this.restore();
    if (!(await this.has([commit]))) {
      await this.update([commit]);
      if (!(await this.has([commit]))) return undefined;
    }
    return { directory: this.directory, commit, requireLargeFiles: (pointers) => this.requireLargeFiles(pointers) };
  }

  /** Returns each directory as its commit spells it, ignoring case; undefined where the commit lacks it. */
  findDirectories(wanted: readonly DirectoryAt[]): Promise<(string | undefined)[]> {
    return findDirectories(this.directory, wanted);
  }

  /** Lists the paths of all files in a commit that the clone has. */
  async listPaths(commit: string): Promise<string[]> {
    const output = await buffer(streamGit(this.directory, ['ls-tree', '-r', '-z', '--name-only', commit]));
    return output.toString().split('\0').slice(0, -1);
  }

  /** Returns the names of refs and objects that the clone lacks. */
  private async listMissing(names: readonly string[]): Promise<string[]> {
    const found = await findObjects(this.directory, names);
    return names.filter((_, index) => !found[index]);
  }

  /** Returns git's response to a request. Without a body, lists the refs or capabilities. */
  async *answer(body: Buffer | undefined, protocol: string): AsyncIterable<Buffer> {
    await this.checkMoves();
    this.parts.clones.markUsed(this.address).catch(() => {}); // the disk may be full
    yield* this.uploadPack(body, protocol);
  }

  /** Fetches everything from the host and stores it, however fresh the clone is. @throws as `update` */
  async fetchAgain(): Promise<void> {
    if (this.view.isSealed()) throw new LarderError('SEALED', 'the mirror is sealed');
    await this.fetch(fetchAll);
    await this.parts.clones.save(this.address);
  }

  /** Applies the policy to the other addresses that the content came from. @throws a refusal of the policy */
  private async checkMoves(): Promise<void> {
    const { policy } = this.parts;
    const { client } = this.view;
    if (!client) return;
    for (const { address, isPublic } of await listMoves(this.directory)) {
      const subject = { kind: 'repository', address } as const;
      const refusal = isPublic ? policy.refusalIfMirrored(client, subject) : policy.refusal(client, subject);
      if (!refusal) continue;
      const message = `${this.address} has moved to ${address}, and ${refusal.message}`;
      throw new LarderError(refusal.code, message, { hint: refusal.hint });
    }
  }

  private uploadPack(body: Buffer | undefined, protocol: string): AsyncIterable<Buffer> {
    const hidden = ['refs/lfs', 'refs/commits', `!${MOVES}`].map((prefix) => `hideRefs=${prefix}`);
    const settings = ['allowFilter=true', 'allowAnySHA1InWant=true', ...hidden];
    const options = settings.flatMap((setting) => ['-c', `uploadpack.${setting}`]);
    const args = [...options, 'upload-pack', '--stateless-rpc', ...(body ? [] : ['--advertise-refs']), '.'];
    return streamGit(this.directory, args, { input: body ?? '', env: { GIT_PROTOCOL: protocol } });
  }

  /** Fetches the files of Git LFS that the clone lacks. @throws as `update` */
  async requireLargeFiles(pointers: readonly Pointer[]): Promise<void> {
    await this.update();
    await this.checkMoves();
    if (await this.has(pointers.map(refOf))) return;
    if (this.view.isSealed())
      throw new LarderError('SEALED', `the mirror is sealed and lacks a Git LFS file of ${this.address}`);
    await this.fetch(async (remote, directory) => {
      await remote.requireRefs(directory); // follows a rename
      await fetchLargeFiles(remote, directory, pointers);
    });
    await this.checkMoves();
  }

  readLargeFile(pointer: Pointer): AsyncIterable<Buffer> {
    return streamGit(this.directory, ['cat-file', 'blob', refOf(pointer)]);
  }

  /**
   * Returns the files of a branch, tag or commit, as a clone with its submodules and Git LFS has them.
   * @param checked collects the repositories that are stored and can be served, for a caller with many refs
   */
  async find(ref?: string, signal?: AbortSignal, checked = new Set<string>()): Promise<Checkout> {
    const { packer } = this.parts;
    const { isSealed, client } = this.view;
    const gather = (view: View, { scratch, limits, signal }: Workspace): Promise<Tree[]> => {
      const open = (url: URL, ref: string | undefined, isSubmodule: boolean): Promise<Revision> =>
        new MirroredRepository(this.parts, view, url).getRevision(ref ?? 'HEAD', isSubmodule, checked);
      return readTrees(this.url, ref, {
        open,
        ...(client && { checkSubmodule }),
        count: createCounter(limits),
        scratch,
        signal,
      });
    };
    let trees: readonly Tree[] = [];
    const load = async (view: View): Promise<void> => {
      trees = await packer.work(this.address, (workspace) => gather(view, workspace), signal);
    };
    const list = (): Promise<TreeFile[]> =>
      packer.work(this.address, ({ limits, signal }) => listTreeFiles(trees, createCounter(limits), signal), signal);
    const lack = await load({ ...this.view, isSealed: () => true }).catch((error: Error) => error);
    if (lack && isSealed()) {
      if (!hasCode(lack, 'SEALED')) throw lack;
      // The commit is stored, so a submodule or a Git LFS file is missing.
      if (await this.has([ref ?? 'HEAD'])) throw new LarderError('SEALED', lack.message, { isPartMissing: true });
    }
    const store = async (): Promise<void> => {
      if (!isSealed()) await load(this.view);
      else if (lack) throw lack;
    };
    return { size: lack ? undefined : 0, sha256: undefined, store, list };
  }

  /** Returns a commit that is in the store, and not only on this replica's disk. */
  private async getRevision(ref: string, isSubmodule: boolean, checked: Set<string>): Promise<Revision> {
    const { address, directory } = this;
    const { clones } = this.parts;
    await this.restore();
    const known = existsSync(directory) ? await findCommit(directory, ref) : undefined;
    await this.update(known ? [] : [ref]);
    if (!this.view.isSealed() || !checked.has(address)) await this.checkMoves();
    const found = this.view.isSealed() && known ? known : await findCommit(directory, ref);
    if (!found) throw new LarderError('NOT_FOUND', `${address} has no ${ref}`);
    const { commit, isTip } = found;
    const tips = isSubmodule ? ['--all'] : ['--branches', '--tags'];
    if (!isTip && (await runGit(directory, ['rev-list', '--max-count=1', commit, '--not', ...tips]))) {
      if (!isSubmodule)
        throw new LarderError('NOT_FOUND', `no branch or tag of ${address} has ${ref}, so a clone lacks it`);
      await clones.change(address, () => runGit(directory, ['update-ref', `refs/commits/${commit}`, commit]));
      checked.delete(address);
    }
    if (!this.view.isSealed() || !checked.has(address)) await clones.save(address);
    // Git may read a repository that it refuses to serve, so the first step of a clone is tried, too.
    if (!checked.has(address)) await buffer(this.uploadPack(undefined, ''));
    checked.add(address);
    if (!this.view.isSealed()) clones.markUsed(address, 1_000).catch(() => {}); // warming counts as use
    const requireLargeFiles = async (pointers: readonly Pointer[]): Promise<void> => {
      await this.requireLargeFiles(pointers);
      await clones.save(address);
    };
    return { directory, commit, requireLargeFiles };
  }

  /** Brings the clone up to date with the store. Returns the error when that fails. */
  private restore(): Promise<unknown> {
    return this.parts.clones.restore(this.address).catch((error) => error);
  }

  private fetch(work: FetchWork, ref?: string): Promise<void> {
    return fetchIntoClone(this.parts, this, work, ref);
  }

  private async has(names: readonly string[]): Promise<boolean> {
    return this.hasClone() && (await this.listMissing(names)).length === 0;
  }
}

/** @throws INVALID_ADDRESS for a submodule that a clone would fetch from its host */
function checkSubmodule(address: string, url: URL): void {
  const hint = explainBypass(address, url);
  if (hint) throw new LarderError('INVALID_ADDRESS', 'clients fetch it without this mirror', { hint });
}
