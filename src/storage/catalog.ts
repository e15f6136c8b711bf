import { hash, randomUUID } from 'node:crypto';
import { EventEmitter } from 'node:events';
import { bulkhead } from 'cockatiel';
import { LRUCache } from 'lru-cache';
import { SingleFlight, Turns, unlessLate } from '../common/async.ts';
import type { Background } from '../common/background.ts';
import type { Metrics } from '../common/metrics.ts';
import { Changes } from './catalog-changes.ts';
import type { Files } from './files.ts';
import { isInLayout, type Layout } from './layout.ts';
import {
  type Entry,
  isSameListing,
  type Listing,
  readListings,
  type Summary,
  splitPath,
  summarize,
} from './listing.ts';

/** A purge is announced as a change to this directory. Releases before 0.4 see an empty directory and ignore it. */
const PURGED = 'catalog/purged';
const SCAN_EVERY_MS = 300_000;
/** With fewer files than this, scanning the whole store is about as cheap as listing one directory. */
const FEW_FILES = 1_000;
/** How long to wait for the store before using an old listing instead. */
const LISTING_WAIT_MS = 1_500;
const NEVER = Number.NEGATIVE_INFINITY;

/** The cached state of a directory. Times come from `performance.now()`. */
interface Directory {
  listing?: Listing;
  /** When the listing was requested from the store. */
  listedAt: number;
  changedAt: number;
  loading?: { readonly since: number; readonly done: Promise<Listing> } | undefined;
  /** For a module, the other directories that hold its packages or records. */
  readonly related: Set<string>;
}

/** The files that this process has written or removed. `entry` is undefined for a removed file. */
type Edits = [directory: string, name: string, entry: Entry | undefined][];

/** Returns when an archive or a package was last used, given the time of its hash file. Both are epoch milliseconds. */
export type LastUse = (path: string, hashedAt: number) => number;

interface Events {
  /** This process has written a small file (with its tag and text) or removed any file. */
  edit: [path: string, written?: { tag: string; text: string }];
  /** Any process that shares the store has finished a purge. */
  purge: [];
}

/**
 * Caches the store's directory listings and the text of small files; the store remains the source of truth. Changes by
 * this process are visible immediately, changes by other processes within two seconds, and manual changes when the
 * listing expires. Every asynchronous method throws STORAGE.
 */
export class Catalog extends EventEmitter<Events> {
  private readonly directories: LRUCache<string, Directory>;
  /** A summary of every directory that has files. It is complete after the first scan. */
  private readonly summaries = new Map<string, Summary>();
  private readonly total = { bytes: 0, files: 0 };
  /** The directories whose cached listing and summary are out of date, and since when. */
  private readonly outdated = new Map<string, number>();
  /** The text of small files, by tag and path. */
  private readonly texts = new LRUCache<string, { text: string | undefined }, string>({
    maxSize: 16 * 1024 * 1024,
    sizeCalculation: ({ text = '' }, key) => text.length + key.length + 100,
    ignoreFetchAbort: true,
    fetchMethod: async (_key, _old, { context: path }) => ({
      text: await this.reads.execute(() => this.files.readText(path)),
    }),
  });
  private readonly reads = bulkhead(32, Number.POSITIVE_INFINITY);
  /** For each walk in progress, the edits made since it began, which it may miss. */
  private readonly walks = new Set<Edits>();
  private readonly changes: Changes;
  private expiredAt = NEVER;
  private scanExpiredAt = NEVER;
  private scannedAt = NEVER;
  private readonly scanning = new SingleFlight<void>();
  /** By path. `touch` and the removal of a file take turns, because `touch` would write a removed file again. */
  private readonly turns = new Turns();

  /**
   * @param maxAgeMs how long a cached listing is used
   * @param maxFiles how many files the cached listings may hold in total; each file takes about 200 bytes
   */
  constructor(
    private readonly files: Files,
    private readonly layouts: readonly Layout[],
    private readonly maxAgeMs: number,
    private readonly metrics: Metrics,
    readonly lastUse: LastUse = (_path, hashedAt) => hashedAt,
    maxFiles = 400_000,
  ) {
    super();
    this.directories = new LRUCache({ maxSize: maxFiles, sizeCalculation: ({ listing }) => 5 + (listing?.size ?? 0) });
    const onChange = (directory: string): void => {
      if (directory === PURGED) this.emit('purge');
      else this.outdated.set(directory, performance.now());
    };
    this.changes = new Changes(files, onChange, () => this.expireAll());
  }

  /** Starts to follow the changes of other processes, and to scan the store in the background. */
  async start(background: Background): Promise<void> {
    await this.changes.start(background);
    background.every('scanning the store', SCAN_EVERY_MS, () => this.scan(), 0);
  }

  async close(): Promise<void> {
    await this.changes.close();
  }

  /** Expires all cached listings, so that `list` reads each directory from the store again. */
  expire(): void {
    this.expiredAt = performance.now();
  }

  /** Throws if the store is down. `list` does not throw then if it has an old listing. */
  async requireStore(): Promise<void> {
    await this.files.readText('state/probe');
  }

  /** Like `expire`, and also makes the next `survey` scan the store. */
  expireAll(): void {
    this.expire();
    this.scanExpiredAt = this.expiredAt;
  }

  /** Returns a function that is true as long as the directory is known to be unchanged since this call. */
  watch(path: string): () => boolean {
    const since = performance.now();
    const isUnchanged = (path: string): boolean => {
      const directory = this.directories.get(path);
      return directory !== undefined && directory.changedAt <= since && this.isFresh(path, directory);
    };
    const { related } = this.directoryAt(path, since);
    return () => isUnchanged(path) && (related.size === 0 || [...related].every(isUnchanged));
  }

  /** Reloads the expired listings that a watch depends on. If they are unchanged, the watch is true again. */
  async renew(path: string): Promise<void> {
    await Promise.all([path, ...this.directoryAt(path).related].map((each) => this.list(each)));
  }

  /** Makes the watches of a directory false, because a response that was built from it may be incomplete. */
  endWatches(path: string): void {
    this.directoryAt(path).changedAt = performance.now();
  }

  /** Makes the watches of `path` also depend on the directory `other`. */
  relate(path: string, other: string): void {
    if (other !== path) this.directoryAt(path).related.add(other);
  }

  /** Lists a directory. If the store is slow or down, this returns the last listing, if there is one. */
  async list(path: string): Promise<Listing> {
    const directory = this.directoryAt(path);
    const { listing } = directory;
    if (listing && this.isFresh(path, directory)) return listing;
    const { since, done } = this.load(path);
    if (!listing) return done;
    return (await unlessLate(since + LISTING_WAIT_MS - performance.now(), done).catch(() => undefined)) ?? listing;
  }

  /**
   * Returns the listing that `survey` counted, even if it has expired. It may lack manual changes since the last scan.
   */
  async recall(path: string): Promise<Listing> {
    const directory = this.directories.get(path);
    if (directory?.listing && !this.outdated.has(path)) return directory.listing;
    return this.load(path).done;
  }

  async find(path: string): Promise<Entry | undefined> {
    const [directory, name] = splitPath(path);
    return (await this.list(directory)).get(name);
  }

  /** Like `find`, but checks the store, because another process may have changed the file a moment ago. */
  async confirm(path: string): Promise<Entry | undefined> {
    const [known, size] = await Promise.all([this.find(path), this.files.size(path)]);
    if (known?.size === size) return known;
    const [directory, name] = splitPath(path);
    this.outdated.set(directory, performance.now());
    return (await this.load(directory).done).get(name);
  }

  /** Reads a small file. Returns undefined only if the store has confirmed that the file does not exist. */
  async readText(path: string): Promise<string | undefined> {
    const entry = (await this.find(path)) ?? (await this.confirm(path));
    if (!entry) return undefined;
    const key = `${entry.tag} ${path}`;
    const { text } = await this.texts.forceFetch(key, { context: path });
    if (text === undefined) {
      this.texts.delete(key);
      this.outdated.set(splitPath(path)[0], performance.now());
    }
    return text;
  }

  /** Returns the size of the store in bytes, and every directory that has files. */
  async survey(): Promise<{ bytes: number; directories: ReadonlyMap<string, Summary> }> {
    await this.changes.exchange();
    const oldest = this.total.files < FEW_FILES ? performance.now() - this.maxAgeMs : NEVER;
    const validFrom = Math.max(this.scanExpiredAt, oldest);
    while (this.scannedAt <= validFrom) await this.scan();
    await Promise.all(Array.from(this.outdated.keys(), (path) => this.load(path).done));
    return { bytes: this.total.bytes, directories: this.summaries };
  }

  async writeText(path: string, text: string): Promise<void> {
    await this.files.writeText(path, text);
    // Most buckets use the MD5 as the ETag. If this store uses another tag, the text is read again once.
    const tag = `"${hash('md5', text)}"`;
    this.texts.set(`${tag} ${path}`, { text });
    this.emit('edit', path, { tag, text });
    this.edit(path, { size: Buffer.byteLength(text), modifiedAt: Date.now(), tag });
  }

  /** Updates the modification time of a small file by writing it again. Does nothing if the file does not exist. */
  touch(path: string): Promise<void> {
    return this.turns.run(path, async () => {
      const text = await this.readText(path);
      if (text !== undefined) await this.writeText(path, text);
    });
  }

  /** Moves a finished local file into the store. @param size in bytes */
  async add(localFile: string, path: string, size: number): Promise<void> {
    await this.files.add(localFile, path);
    this.edit(path, { size, modifiedAt: Date.now(), tag: randomUUID() });
  }

  remove(path: string): Promise<void> {
    return this.turns.run(path, async () => {
      await this.files.remove(path);
      this.emit('edit', path);
      this.edit(path, undefined);
    });
  }

  /**
   * Removes files in the given order. For many files this is faster than `remove`, which copies the directory's listing
   * for each file.
   */
  async removeAll(paths: readonly string[]): Promise<void> {
    const directories = new Set<string>();
    for (const path of paths) {
      const [directory, name] = splitPath(path);
      await this.turns.run(path, async () => {
        await this.files.remove(path);
        this.emit('edit', path);
        this.changes.announce(directory);
        for (const edits of this.walks) edits.push([directory, name, undefined]);
        this.outdated.set(directory, performance.now());
      });
      directories.add(directory);
    }
    await Promise.all(Array.from(directories, (directory) => this.load(directory).done));
  }

  /** Emits `purge` in this process now, and in the others within two seconds. */
  announcePurge(): void {
    this.changes.announce(PURGED);
    this.emit('purge');
  }

  /** Moves a file to `damaged/`. */
  setAside(path: string): Promise<void> {
    return this.turns.run(path, async () => {
      await this.files.move(path, `damaged/${path}`);
      this.edit(path, undefined);
    });
  }

  private edit(file: string, entry: Entry | undefined): void {
    const [path, name] = splitPath(file);
    const known = this.directories.get(path)?.listing;
    // A hash file is rewritten to record a download. That is not announced: other processes see it at their next scan.
    if (!entry || known?.get(name)?.tag !== entry.tag) this.changes.announce(path);
    for (const edits of this.walks) edits.push([path, name, entry]);
    if (known) this.keep(path, applyEdits(path, new Map(known), [[path, name, entry]]));
    else this.outdated.set(path, performance.now());
  }

  private directoryAt(path: string, now = performance.now()): Directory {
    const directory = this.directories.get(path) ?? { listedAt: NEVER, changedAt: now, related: new Set() };
    if (!this.directories.has(path)) this.directories.set(path, directory);
    return directory;
  }

  private validFrom(path: string): number {
    return Math.max(this.expiredAt, this.outdated.get(path) ?? NEVER);
  }

  /** Whether a cached listing may be used. If it expires soon, this reloads it so that clients do not have to wait. */
  private isFresh(path: string, { listedAt }: Directory): boolean {
    const age = performance.now() - listedAt;
    if (age > this.maxAgeMs || listedAt <= this.validFrom(path)) return false;
    if (age > this.maxAgeMs * 0.75) this.load(path);
    return true;
  }

  /** Lists a directory in the store. Concurrent callers share one request. */
  private load(path: string): NonNullable<Directory['loading']> {
    const directory = this.directoryAt(path);
    if (directory.loading && directory.loading.since > this.validFrom(path)) return directory.loading;
    const loading = { since: performance.now(), done: this.reads.execute(() => this.walk(path, [path])) };
    const end = (): void => {
      if (directory.loading === loading) directory.loading = undefined;
    };
    loading.done.then(end, end);
    directory.loading = loading;
    return loading;
  }

  private scan(): Promise<void> {
    const scan = async (): Promise<void> => {
      const startedAt = performance.now();
      for (const { root } of this.layouts) {
        const known = [...this.summaries.keys(), ...this.outdated.keys()].filter((path) => path.startsWith(root));
        await this.walk(root, known);
      }
      this.scannedAt = startedAt;
      this.metrics.storedBytes.set(this.total.bytes);
    };
    return this.scanning.run('store', scan);
  }

  /**
   * Reads the listings of `root` and of all directories below it, and returns the listing of `root`.
   * @param expected directories to record as empty if the walk does not find them
   */
  private async walk(root: string, expected: readonly string[]): Promise<Listing> {
    const startedAt = performance.now();
    const missing = new Set(expected);
    const edits: Edits = [];
    let own: Listing = new Map();
    const accept = (path: string, found: Map<string, Entry>): void => {
      const directory = this.directoryAt(path);
      missing.delete(path);
      if (startedAt > directory.listedAt) {
        directory.listedAt = startedAt;
        if (startedAt > this.validFrom(path)) this.outdated.delete(path);
        this.keep(path, applyEdits(path, found, edits));
      }
      if (path === root) own = directory.listing ?? found;
    };
    this.walks.add(edits);
    try {
      for await (const [path, found] of readListings(this.files, root)) accept(path, found);
      for (const path of missing) accept(path, new Map());
      return own;
    } finally {
      this.walks.delete(edits);
    }
  }

  private keep(path: string, listing: Listing): void {
    const directory = this.directoryAt(path);
    if (directory.listing && isSameListing(directory.listing, listing)) return;
    if (directory.listing) directory.changedAt = performance.now();
    directory.listing = listing;
    this.directories.delete(path); // makes the LRU cache compute the entry's size again
    this.directories.set(path, directory);

    const layout = this.layouts.find((each) => isInLayout(each, path));
    const [before, after] = [this.summaries.get(path), summarize(listing, (name) => layout?.isArtifact(name) ?? false)];
    this.total.bytes += after.bytes - (before?.bytes ?? 0);
    this.total.files += after.files - (before?.files ?? 0);
    if (after.files > 0) this.summaries.set(path, after);
    else this.summaries.delete(path);
    if (this.scannedAt > NEVER) this.metrics.storedBytes.set(this.total.bytes);
  }
}

function applyEdits(path: string, listing: Map<string, Entry>, edits: Edits): Listing {
  for (const [directory, name, entry] of edits) {
    if (directory !== path) continue;
    if (entry) listing.set(name, entry);
    else listing.delete(name);
  }
  return listing;
}
