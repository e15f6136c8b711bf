import { hash, randomUUID } from 'node:crypto';
import { bulkhead } from 'cockatiel';
import { LRUCache } from 'lru-cache';
import { SingleFlight, unlessLate } from '../async.ts';
import type { Background } from '../background.ts';
import type { Metrics } from '../metrics.ts';
import { Changes } from './catalog-changes.ts';
import type { Files } from './files.ts';
import type { Layout } from './layout.ts';
import { isInLayout } from './layout.ts';
import {
  type Entry,
  isSameListing,
  type Listing,
  readListings,
  type Summary,
  splitPath,
  summarize,
} from './listing.ts';

/** Is announced like a directory. Releases before 0.4 take it for an empty one. */
const PURGED = 'catalog/purged';
const SCAN_EVERY_MS = 300_000;
/** A store with fewer files costs as little to scan as one directory does. */
const FEW_FILES = 1_000;
/** How long the store may take when an old listing can stand in. */
const LISTING_WAIT_MS = 1_500;
const NEVER = Number.NEGATIVE_INFINITY;

/** A directory in memory. Times are by `performance.now()`. */
interface Directory {
  listing?: Listing;
  /** When the store was asked for the listing. */
  listedAt: number;
  changedAt: number;
  loading?: { readonly since: number; readonly done: Promise<Listing> } | undefined;
  /** Of a module: other directories that have its packages or records. */
  readonly related: Set<string>;
}

/** What this process has written or removed, by directory and name. */
type Edits = [directory: string, name: string, entry: Entry | undefined][];

/** Returns when an archive or a package was last used, given the time of its hash file. In milliseconds. */
export type LastUse = (path: string, hashedAt: number) => number;

/**
 * Knows what is stored of each kind. It remembers the listings of directories and the texts of
 * small files; the files are the truth. Its own changes show at once, those of other processes within two seconds, and
 * those made by hand when a listing expires. Every asynchronous method throws STORAGE.
 */
export class Catalog {
  /** Is called after a purge in any process that shares the store. */
  onPurge = (): void => {};
  /** Is called when this process has written a small file, with its tag and text, or has removed any file. */
  onEdit = (_path: string, _written?: { tag: string; text: string }): void => {};
  private readonly directories: LRUCache<string, Directory>;
  /** Of every directory with files, once the store has been scanned. */
  private readonly summaries = new Map<string, Summary>();
  private readonly total = { bytes: 0, files: 0 };
  /** Since when the listing and the summary of a directory are known to be wrong. */
  private readonly outdated = new Map<string, number>();
  /** By tag and path. */
  private readonly texts = new LRUCache<string, { text: string | undefined }, string>({
    maxSize: 16 * 1024 * 1024,
    sizeCalculation: ({ text = '' }, key) => text.length + key.length + 100,
    ignoreFetchAbort: true,
    fetchMethod: async (_key, _old, { context: path }) => ({
      text: await this.reads.execute(() => this.files.readText(path)),
    }),
  });
  private readonly reads = bulkhead(32, Number.POSITIVE_INFINITY);
  /** For each walk under way, the edits that it may miss. */
  private readonly walks = new Set<Edits>();
  private readonly changes: Changes;
  private expiredAt = NEVER;
  private scanExpiredAt = NEVER;
  private scannedAt = NEVER;
  private readonly scanning = new SingleFlight<void>();

  /**
   * @param maxAgeMs how long a listing is used
   * @param maxFiles how many files the listings in memory may have; each takes about 200 bytes
   */
  constructor(
    private readonly files: Files,
    private readonly layouts: readonly Layout[],
    private readonly maxAgeMs: number,
    private readonly metrics: Metrics,
    readonly lastUse: LastUse = (_path, hashedAt) => hashedAt,
    maxFiles = 400_000,
  ) {
    this.directories = new LRUCache({ maxSize: maxFiles, sizeCalculation: ({ listing }) => 5 + (listing?.size ?? 0) });
    const onChange = (directory: string): void => {
      if (directory === PURGED) this.onPurge();
      else this.outdated.set(directory, performance.now());
    };
    this.changes = new Changes(files, onChange, () => this.expireAll());
  }

  /** Begins to follow other processes, and to scan the store in the background. */
  async start(background: Background): Promise<void> {
    await this.changes.start(background);
    background.every('scanning the store', SCAN_EVERY_MS, () => this.scan(), 0);
  }

  async close(): Promise<void> {
    await this.changes.close();
  }

  /** Makes `list` ask the store again, once for each directory. */
  expire(): void {
    this.expiredAt = performance.now();
  }

  /** Throws while the store is down. `list` hides that where it has an old listing. */
  async requireStore(): Promise<void> {
    await this.files.readText('state/probe');
  }

  /** Also makes the next `survey` scan the store. */
  expireAll(): void {
    this.expire();
    this.scanExpiredAt = this.expiredAt;
  }

  /** Returns a function that is true while nothing that is read about the directory from now on can have changed. */
  watch(path: string): () => boolean {
    const since = performance.now();
    const isUnchanged = (path: string): boolean => {
      const directory = this.directories.get(path);
      return directory !== undefined && directory.changedAt <= since && this.isFresh(path, directory);
    };
    const { related } = this.directoryAt(path, since);
    return () => isUnchanged(path) && (related.size === 0 || [...related].every(isUnchanged));
  }

  /** Lists the directories of a watch whose listings have expired. It is true again if they have not changed. */
  async renew(path: string): Promise<void> {
    await Promise.all([path, ...this.directoryAt(path).related].map((each) => this.list(each)));
  }

  /** Ends the watches of a directory, because an answer about it may be incomplete. */
  endWatches(path: string): void {
    this.directoryAt(path).changedAt = performance.now();
  }

  /** Makes the watches of a directory cover another one. */
  relate(path: string, other: string): void {
    if (other !== path) this.directoryAt(path).related.add(other);
  }

  /** Lists a directory. While the store is in trouble, returns the last listing if there is one. */
  async list(path: string): Promise<Listing> {
    const directory = this.directoryAt(path);
    const { listing } = directory;
    if (listing && this.isFresh(path, directory)) return listing;
    const { since, done } = this.load(path);
    if (!listing) return done;
    return (await unlessLate(since + LISTING_WAIT_MS - performance.now(), done).catch(() => undefined)) ?? listing;
  }

  /** Lists a directory as `survey` has counted it, which may lack what was changed by hand since the last scan. */
  async recall(path: string): Promise<Listing> {
    const directory = this.directories.get(path);
    if (directory?.listing && !this.outdated.has(path)) return directory.listing;
    return this.load(path).done;
  }

  async find(path: string): Promise<Entry | undefined> {
    const [directory, name] = splitPath(path);
    return (await this.list(directory)).get(name);
  }

  /** Like `find`, but asks the store, which another process may have changed a moment ago. */
  async confirm(path: string): Promise<Entry | undefined> {
    const [known, size] = await Promise.all([this.find(path), this.files.size(path)]);
    if (known?.size === size) return known;
    const [directory, name] = splitPath(path);
    this.outdated.set(directory, performance.now());
    return (await this.load(directory).done).get(name);
  }

  /** Reads a small file. Returns undefined only when the store has confirmed that there is none. */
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
    // The tag that most buckets give it. Where it is another one, the text is read once more.
    const tag = `"${hash('md5', text)}"`;
    this.texts.set(`${tag} ${path}`, { text });
    this.onEdit(path, { tag, text });
    this.edit(path, { size: Buffer.byteLength(text), modifiedAt: Date.now(), tag });
  }

  /** Takes over a finished local file of so many bytes. */
  async add(localFile: string, path: string, size: number): Promise<void> {
    await this.files.add(localFile, path);
    this.edit(path, { size, modifiedAt: Date.now(), tag: randomUUID() });
  }

  async remove(path: string): Promise<void> {
    await this.files.remove(path);
    this.onEdit(path);
    this.edit(path, undefined);
  }

  /** Removes files in their order. Lists each directory once afterwards, where `remove` copies its listing each time. */
  async removeAll(paths: readonly string[]): Promise<void> {
    const directories = new Set<string>();
    for (const path of paths) {
      const [directory, name] = splitPath(path);
      await this.files.remove(path);
      this.onEdit(path);
      this.changes.announce(directory);
      for (const edits of this.walks) edits.push([directory, name, undefined]);
      this.outdated.set(directory, performance.now());
      directories.add(directory);
    }
    await Promise.all(Array.from(directories, (directory) => this.load(directory).done));
  }

  /** Calls `onPurge` in this process now, and in the others within two seconds. */
  announcePurge(): void {
    this.changes.announce(PURGED);
    this.onPurge();
  }

  /** Moves a file to `damaged/`. */
  async setAside(path: string): Promise<void> {
    await this.files.move(path, `damaged/${path}`);
    this.edit(path, undefined);
  }

  private edit(file: string, entry: Entry | undefined): void {
    const [path, name] = splitPath(file);
    const known = this.directories.get(path)?.listing;
    // A hash is written again to record a use. Other processes learn that from their next scan.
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

  /** Whether a listing may be used. Renews one that will expire soon, so that clients need not wait. */
  private isFresh(path: string, { listedAt }: Directory): boolean {
    const age = performance.now() - listedAt;
    if (age > this.maxAgeMs || listedAt <= this.validFrom(path)) return false;
    if (age > this.maxAgeMs * 0.75) this.load(path);
    return true;
  }

  /** Lists a directory in the store, once for all who wait. */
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
   * Reads the listings from a directory down, and returns its own.
   * @param expected directories that count as empty unless they are found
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
    this.directories.delete(path); // so that its size is computed again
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
