import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { INCOMPLETE_MS } from '../cache/metadata-cache.ts';
import { LarderError } from '../errors.ts';
import { readMirror, updateMirror } from '../upstream/git.ts';
import type { Download, Parts } from './mirrored.ts';

/** Longer than any fetch that makes progress should take. */
export const LONGEST_FETCH_MS = 3_600_000;

/** What the path of a repository may consist of. An encoded slash could lead to one that clients may not have. */
const PATH = /^(?:\/(?:[\w.~+@-]|%20)+)+$/;

/** A git repository of a configured host, kept as a bare mirror on the local disk. */
export class MirroredRepository {
  /** Such as `github.com/acme/net`. */
  readonly address: string;
  private readonly url: URL;
  private readonly directory: string;

  /** @throws INVALID_ADDRESS */
  constructor(
    private readonly parts: Parts,
    { host, pathname }: URL,
  ) {
    const path = pathname.slice(1).replace(/\.git$/, '');
    this.address = `${host}/${path}`;
    if (!PATH.test(pathname) || path.length > 200)
      throw new LarderError('INVALID_ADDRESS', `${host} can have no repository ${JSON.stringify(path.slice(0, 100))}`);
    const { hosts, directory } = parts.repositories;
    const options = Object.hasOwn(hosts, host) ? hosts[host] : undefined;
    const { sshKey, username = 'git' } = options ?? {};
    this.url = new URL(`${sshKey ? `ssh://${username}@` : 'https://'}${host}${pathname}`);
    this.directory = join(directory, host, `${encodeURIComponent(path)}.git`);
  }

  /**
   * Fetches what is new, unless the mirror is fresh and has all the names. Callers share one fetch. An old mirror stands
   * in while the host is in trouble.
   * @param names branches, tags or commits that are wanted
   * @throws what `updateMirror` throws, SEALED
   */
  async update(names: readonly string[] = []): Promise<void> {
    const isComplete = await this.has(names);
    const { client, freshness, isSealed, logger, repositories } = this.parts;
    if (isSealed()) {
      if (isComplete) return;
      throw new LarderError('SEALED', `the mirror is sealed and has no ${[this.address, ...names].join(' ')}`);
    }
    const fetch = () => {
      const signal = AbortSignal.timeout(LONGEST_FETCH_MS);
      const admit = (url: URL) => client.admit({ privateNetwork: true }, url); // operators have named the host
      return updateMirror(this.url, this.directory, { hosts: repositories.hosts, admit, signal });
    };
    const queue = client.queueOf(`git ${this.url.host}`); // its own, so that clones do not wait for archives
    // An error is cached, too, so that a host in trouble is not asked for each request.
    const load = () =>
      queue.execute(fetch).catch((error: Error) => {
        logger.warn('a repository could not be fetched', { repository: this.address, error });
        return error;
      });
    // The CLIs clone without naming the tag that they want, so any mirror may lack it.
    const freshMs = isComplete ? Math.min(freshness.versions, INCOMPLETE_MS) : 0;
    const { value: error } = await repositories.refreshed.read<unknown>(`repository ${this.address}`, freshMs, load, {
      isComplete: () => isComplete,
      findStored: async () => null,
    });
    if (error && !isComplete && !(await this.has(names))) throw error; // another replica may have been faster
  }

  /** Returns git's answer to a request. Without a body, lists the refs or capabilities. */
  answer(body: Buffer | undefined, protocol: string) {
    const options = ['uploadpack.allowFilter=true', 'uploadpack.allowAnySHA1InWant=true'].flatMap((one) => ['-c', one]);
    const args = [...options, 'upload-pack', '--stateless-rpc', ...(body ? [] : ['--advertise-refs']), '.'];
    return readMirror(this.directory, args, body, protocol);
  }

  /** Returns the files of a branch, tag or commit as a tar archive. */
  async find(ref = 'HEAD'): Promise<Download> {
    // A clone lacks commits that are in no branch or tag.
    const lost = ['rev-list', '--max-count=1', ref, '--not', '--all', '--'];
    const isStored = async () => (await this.has([ref])) && !(await text(readMirror(this.directory, lost)));
    const store = async () => {
      await this.update([ref]);
      if (!(await isStored())) throw new LarderError('NOT_FOUND', `${this.address} has no ${ref}`);
    };
    const open = async () => {
      await store();
      const read = () => readMirror(this.directory, ['archive', '--format=tar', ref]);
      return { size: undefined, read, close: async () => {} };
    };
    return { size: (await isStored()) ? 0 : undefined, sha256: undefined, open, store };
  }

  private async has(names: readonly string[]): Promise<boolean> {
    if (!existsSync(this.directory)) return false;
    if (names.length === 0) return true;
    const found = readMirror(this.directory, ['cat-file', '--batch-check='], names.join('\n'));
    return !/ (?:missing|ambiguous)$/m.test(await text(found));
  }
}
