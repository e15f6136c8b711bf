import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readdir, rename, rm, stat, writeFile } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import * as z from 'zod';
import { Turns } from '../../common/async.ts';
import { ignore, LarderError } from '../../common/errors.ts';
import { parseDisposable } from '../../common/json.ts';
import type { Logger } from '../../common/logger.ts';
import { withLock } from '../../storage/file-lock.ts';
import { DiskFiles, hashFile, type OpenFile, removeAbandoned, storageError } from '../../storage/files.ts';
import { checkBundle, fingerprint, listRefs, readBundle, writeBundle } from '../../upstream/git/bundle.ts';
import { findDamage } from '../../upstream/git/damage.ts';
import { GitError, runGit } from '../../upstream/git/process.ts';
import type { SharedParts } from '../kind.ts';
import { cloneNameOf, pathOfClone } from './address.ts';
import { bundlePath, repositoryLayout } from './layout.ts';

const NOTE = 'bundle.json';
/** A lock file of git that is older than this was left by a process that was killed. */
const LOCKED_MS = 600_000;
/** How long a replica waits while another one stores the same repository. */
const OTHER_REPLICA_MS = 60_000;
const MARK_EVERY_MS = 3_600_000;

/** The bundle that a local clone was last read from or written to. */
const noteSchema = z.object({
  /** The bundle's recorded SHA-256 and its size. */
  bundle: z.string(),
  /** The fingerprint of its refs. */
  refs: z.string(),
});
type Note = z.infer<typeof noteSchema>;

/** Has `requireData`, because the clones are in the data directory. */
type Store = Pick<SharedParts, 'requireData' | 'files' | 'catalog' | 'artifacts' | 'redis'>;

/**
 * Keeps git repositories in the store, as one bundle each. Git cannot serve from a bundle, so each replica has a bare
 * clone of it on its own disk. Addresses are like `github.com/acme/net`. Every asynchronous method throws STORAGE.
 */
export class Clones {
  /** Lets only one operation at a time work on the clone of an address. */
  private readonly turns = new Turns();
  /** The addresses whose clones this process has examined or created. */
  private readonly examined = new Set<string>();

  /** @param root the directory of the clones */
  constructor(
    private readonly root: string,
    readonly scratch: string,
    private readonly store: Store,
    private readonly logger: Logger,
  ) {}

  directoryOf(address: string): string {
    const [host = '', ...path] = address.split('/');
    return resolve(this.root, host, `${cloneNameOf(path.join('/'))}.git`);
  }

  /** Lists the clones, and whether each has ever had a bundle. */
  async listLocal(): Promise<{ address: string; wasStored: boolean }[]> {
    const list = (directory: string): Promise<string[]> => readdir(directory).catch(() => []);
    const clones = [];
    for (const host of await list(this.root)) {
      for (const name of (await list(join(this.root, host))).filter((name) => name.endsWith('.git'))) {
        const address = `${host}/${pathOfClone(name.slice(0, -'.git'.length))}`;
        clones.push({ address, wasStored: (await this.readNote(address)) !== undefined });
      }
    }
    return clones;
  }

  /** Frees the disk of clones whose bundles have been purged or evicted. */
  async clean(): Promise<void> {
    for (const { address } of await this.listLocal())
      if (!(await this.findBundle(address))) await this.restore(address);
  }

  /** Creates, updates or removes the clone, so that it has what the store has. @throws INTEGRITY */
  async restore(address: string): Promise<void> {
    if (!this.examined.has(address) && existsSync(this.directoryOf(address)))
      await this.inTurn(address, () => this.setAsideIfDamaged(address));
    const [bundle, note] = await Promise.all([this.findBundle(address), this.readNote(address)]);
    if (bundle !== note?.bundle) await this.inTurn(address, () => this.load(address));
  }

  /** A crash may have emptied files of a clone. Without the clone, the store or the host provides a new one. */
  private async setAsideIfDamaged(address: string): Promise<void> {
    const directory = this.directoryOf(address);
    if (this.examined.has(address) || !existsSync(directory)) return;
    const damage = await findDamage(directory);
    if (damage) {
      await this.store.requireData();
      // It is kept, because it may have commits that neither the store nor the host has.
      const aside = join(dirname(directory), 'damaged', basename(directory));
      await rm(aside, { recursive: true, force: true });
      await mkdir(dirname(aside), { recursive: true });
      await rename(directory, aside);
      this.logger.warn('a local clone is damaged, and is made again', { repository: address, damage, movedTo: aside });
    }
    this.examined.add(address);
  }

  /** Returns whether the store has all that the clone has. Waits for no fetch. */
  private async isSaved(address: string): Promise<boolean> {
    const note = await this.readNote(address);
    if (!note || note.bundle !== (await this.findBundle(address))) return false;
    return note.refs === fingerprint(await listRefs(this.directoryOf(address)));
  }

  /** Runs a fetch into the clone, and stores the result. Clients can use the clone even if storing fails. */
  change(address: string, fetch: (directory: string) => Promise<unknown>): Promise<void> {
    return this.inTurn(address, async () => {
      await this.edit(address, fetch);
      await this.write(address).catch((error) => {
        this.logger.warn('a repository could not be stored', { repository: address, error });
      });
    });
  }

  /** Stores the clone unless the store has all of it. */
  async save(address: string): Promise<void> {
    if (!(await this.isSaved(address))) await this.inTurn(address, () => this.write(address));
  }

  /**
   * Replaces a bundle that does not match its hash by one from the clone, and keeps a copy of it in `damaged/`.
   * @throws INTEGRITY when this replica has no intact clone with all that the bundle had
   */
  repair(address: string): Promise<void> {
    const { files, catalog } = this.store;
    const path = bundlePath(address);
    const repair = async (confirm: () => void): Promise<void> => {
      const [entry, hash] = await Promise.all([catalog.confirm(path), this.findSha256(address)]);
      if (!entry) return; // it has been purged
      await this.withFile(async (file) => {
        await this.download(address, file);
        if (hash !== undefined && (await hashFile(file)) !== hash) await files.add(file, `damaged/${path}`);
      });
      const [notedHash, notedSize] = (await this.readNote(address))?.bundle.split(' ') ?? [];
      const isCurrent = hash === undefined ? notedSize === `${entry.size}` : notedHash === hash;
      if (!isCurrent) await this.load(address);
      await this.replace(address, confirm);
    };
    return this.inTurn(address, () => this.withLease(address, repair));
  }

  /** Records a use by rewriting the bundle's hash file, whose modification time counts as the time of last use. */
  async markUsed(address: string, everyMs = MARK_EVERY_MS): Promise<void> {
    const { catalog } = this.store;
    const path = repositoryLayout.hashPathOf(bundlePath(address));
    const entry = await catalog.find(path);
    if (!entry || Date.now() - entry.modifiedAt < everyMs) return;
    const mark = async (confirm: () => void): Promise<void> => {
      const hash = await this.findSha256(address);
      confirm();
      if (hash) await catalog.writeText(path, hash);
    };
    await this.inTurn(address, () => this.withLease(address, mark));
  }

  /** @throws NOT_FOUND */
  async openBundle(address: string): Promise<OpenFile> {
    const file = await this.store.files.open(bundlePath(address));
    if (!file) throw new LarderError('NOT_FOUND', `${address} is not stored`);
    return file;
  }

  /** Returns the recorded SHA-256 of the bundle. */
  findSha256(address: string): Promise<string | undefined> {
    return this.store.files.readText(repositoryLayout.hashPathOf(bundlePath(address)));
  }

  /**
   * Adds the refs of a bundle to those that are stored.
   * @throws INVALID_REQUEST; INTEGRITY when a stored tag names a later commit, which is kept
   */
  importBundle(address: string, bytes: AsyncIterable<Uint8Array>): Promise<void> {
    const invalid = (cause?: unknown): LarderError =>
      new LarderError('INVALID_REQUEST', `this is no complete git bundle of ${address}`, { cause });
    return this.withFile(async (file) => {
      await writeFile(file, bytes);
      await this.inTurn(address, async () => {
        await this.load(address).catch(ignore('INTEGRITY')); // a damaged bundle is replaced
        const kept = await this.edit(address, async (directory) => {
          const refs = await readBundle(directory, file, false).catch((error) => {
            throw error instanceof GitError ? invalid(error.cause) : error;
          });
          if (![...refs.keys()].some((name) => name !== 'HEAD')) throw invalid();
          const ours = await listRefs(directory);
          return [...refs.keys()].filter((name) => name.startsWith('refs/tags/') && ours.get(name) !== refs.get(name));
        });
        await this.write(address);
        if (kept.length === 0) return;
        throw new LarderError(
          'INTEGRITY',
          `the clone has a later commit for ${kept.slice(0, 10).join(', ')}, which stays`,
          {
            hint: `if the tag was set back, purge ${address} and import again`,
          },
        );
      });
    });
  }

  /** Does the work of `restore`. Reads the store directly, which another replica may have changed a moment ago. */
  private async load(address: string): Promise<void> {
    const { catalog } = this.store;
    const [path, directory] = [bundlePath(address), this.directoryOf(address)];
    const note = await this.readNote(address);
    const [entry, hash] = await Promise.all([catalog.confirm(path), this.findSha256(address)]);
    if (!entry) {
      if (note) await rm(directory, { recursive: true, force: true });
      return;
    }
    const bundle = `${hash} ${entry.size}`;
    if (bundle === note?.bundle) return;
    await this.withFile(async (file) => {
      await this.download(address, file);
      // A replica may have died between writing the bundle and its hash. If the hash does not match, git's own
      // checksums decide whether the bundle is intact.
      const isIntact = (await hashFile(file)) === hash;
      const isNewer = isIntact && note !== undefined && note.refs === fingerprint(await listRefs(directory));
      const refs = await this.edit(address, (place) => readBundle(place, file, isNewer)).catch((cause) => {
        if (isIntact || !(cause instanceof GitError)) throw cause;
        throw new LarderError('INTEGRITY', `${path} is damaged in the store`, {
          cause,
          hint: 'run larder verify on a replica that has served it, or warm or import it again',
        });
      });
      await this.writeNote(address, { bundle, refs: isIntact ? fingerprint(refs) : '' });
    });
  }

  /** Does the work of `save`. First merges what another replica has stored meanwhile, so that nothing is lost. */
  private async write(address: string): Promise<void> {
    if (await this.isSaved(address)) return;
    await this.withLease(address, async (confirm) => {
      await this.load(address).catch(ignore('INTEGRITY')); // a damaged bundle is replaced
      if (!(await this.isSaved(address))) await this.replace(address, confirm);
    });
  }

  /** Stores a bundle of the clone. An earlier one stays unless git can read the new one. @throws INTEGRITY */
  private replace(address: string, confirmLease: () => void): Promise<void> {
    const [path, directory] = [bundlePath(address), this.directoryOf(address)];
    const { artifacts, catalog } = this.store;
    const refuse = (cause: unknown): never => {
      if (!(cause instanceof GitError)) throw cause;
      const hint = "remove it from git/ in this replica's data directory";
      throw new LarderError('INTEGRITY', `the local clone of ${address} is damaged`, { cause, hint });
    };
    return this.withFile(async (file) => {
      const refs = await listRefs(directory);
      await writeBundle(directory, refs, file);
      if (await catalog.find(path)) await checkBundle(file).catch(refuse);
      const [hash, { size }] = await Promise.all([hashFile(file), stat(file)]);
      confirmLease();
      await artifacts.add(file, path, size);
      await catalog.writeText(repositoryLayout.hashPathOf(path), hash);
      await this.writeNote(address, { bundle: `${hash} ${size}`, refs: fingerprint(refs) });
    });
  }

  private async download(address: string, file: string): Promise<void> {
    const stored = await this.openBundle(address);
    await writeFile(file, stored.read()).finally(() => stored.close());
  }

  /** Calls a function that writes to the clone. A new clone appears only when the function succeeds. */
  private async edit<T>(address: string, change: (directory: string) => Promise<T>): Promise<T> {
    await this.store.requireData();
    const directory = this.directoryOf(address);
    if (existsSync(directory)) {
      const files = this.filesOf(address);
      for await (const { path, modifiedAt } of files.walk('.'))
        if (path.endsWith('.lock') && Date.now() - modifiedAt > LOCKED_MS) await files.remove(path);
      return change(directory);
    }
    const place = join(partialOf(directory), randomUUID());
    void removeAbandoned(partialOf(directory));
    try {
      await mkdir(place, { recursive: true });
      await runGit(place, ['init', '--quiet', '--template=']);
      const result = await change(place);
      await rename(place, directory).catch((error) => {
        if (!existsSync(directory)) throw error;
        return change(directory); // a replica on the same disk has created the clone meanwhile
      });
      this.examined.add(address);
      return result;
    } finally {
      await rm(place, { recursive: true, force: true });
    }
  }

  private async findBundle(address: string): Promise<string | undefined> {
    const entry = await this.store.catalog.find(bundlePath(address));
    return (
      entry && `${await this.store.catalog.readText(repositoryLayout.hashPathOf(bundlePath(address)))} ${entry.size}`
    );
  }

  /** A damaged note names no bundle, so the clone is read from the store again. */
  private async readNote(address: string): Promise<Note | undefined> {
    const text = await this.filesOf(address).readText(NOTE);
    return text === undefined ? undefined : (parseDisposable(noteSchema, text) ?? { bundle: '', refs: '' });
  }

  private writeNote(address: string, note: Note): Promise<void> {
    return this.filesOf(address).writeText(NOTE, JSON.stringify(note));
  }

  private filesOf(address: string): DiskFiles {
    const directory = this.directoryOf(address);
    return new DiskFiles(directory, partialOf(directory));
  }

  private async inTurn(address: string, work: () => Promise<void>): Promise<void> {
    try {
      await this.turns.run(address, work);
    } catch (error) {
      throw error instanceof LarderError ? error : storageError(error);
    }
  }

  /** Takes a lock in the store, which also holds without Redis. Replicas of 0.3 heed only the lease in Redis. */
  private async withLease(address: string, locked: (confirm: () => void) => Promise<void>): Promise<void> {
    const { redis, files } = this.store;
    const work = (): Promise<void> => withLock(files, bundlePath(address), locked, OTHER_REPLICA_MS);
    if (!redis) return work();
    const endLease = await redis.waitForLease(bundlePath(address), OTHER_REPLICA_MS);
    if (endLease) return work().finally(endLease);
    throw new LarderError('STORAGE', `another replica is still storing ${address}`, { hint: 'try again' });
  }

  private withFile(use: (file: string) => Promise<void>): Promise<void> {
    const file = resolve(this.scratch, randomUUID());
    return use(file).finally(() => rm(file, { force: true }));
  }
}

/** Returns the directory for temporary files beside a clone, which may have a file system of its own. */
function partialOf(directory: string): string {
  return join(dirname(directory), 'partial');
}
