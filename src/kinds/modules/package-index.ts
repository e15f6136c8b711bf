import { LRUCache } from 'lru-cache';
import * as z from 'zod';
import { SingleFlight } from '../../common/async.ts';
import { parseDisposable } from '../../common/json.ts';
import { upTo } from '../../common/remember.ts';
import type { Files } from '../../storage/files.ts';
import type { Entry } from '../../storage/listing.ts';

const FILE = 'catalog/packages.json';
const SAVE_AFTER_MS = 5_000;

const linkSchema = z.object({ package: z.string().optional(), anyCase: z.boolean().optional() });
/** What the record of a module's version says about its package. Empty when the record is damaged. */
type PackageLink = z.infer<typeof linkSchema>;
const indexSchema = z.array(z.tuple([z.string(), linkSchema.extend({ tag: z.string() })]));

/**
 * Knows which package each version of a module has, so that one file is read instead of every record. An entry counts
 * only while the record still has the entry's tag (its ETag), so it does no harm if the file is old, damaged or missing.
 */
export class PackageIndex {
  /** By the path of the record. */
  private readonly links = new LRUCache<string, PackageLink & { tag: string }>(upTo(100_000));
  private readonly loading = new SingleFlight<void>();
  private loadedAt: number | undefined;
  private saving: NodeJS.Timeout | undefined;

  constructor(
    private readonly files: Files,
    private readonly readText: (path: string) => Promise<string | undefined>,
  ) {}

  /** @throws STORAGE */
  async get(record: string, { tag }: Entry): Promise<PackageLink> {
    if (this.links.get(record)?.tag !== tag) await this.load();
    const link = this.links.get(record);
    return link?.tag === tag ? link : this.set(record, tag, await this.readText(record));
  }

  set(record: string, tag: string, text: string | undefined): PackageLink {
    const link = { ...parseDisposable(linkSchema, text), tag };
    this.links.set(record, link);
    this.saving ??= setTimeout(() => this.save(), SAVE_AFTER_MS).unref();
    return link;
  }

  delete(record: string): void {
    this.links.delete(record);
  }

  /** Writes the index if it has changed. After a failure, other processes read the records instead. */
  async save(): Promise<void> {
    if (!this.saving) return;
    clearTimeout(this.saving);
    this.saving = undefined;
    try {
      if (this.loadedAt === undefined) await this.load();
      await this.files.writeText(FILE, JSON.stringify([...this.links]));
    } catch {
      // the disk may be full
    }
  }

  /** Adds what other processes have saved. */
  private async load(): Promise<void> {
    if (this.loadedAt !== undefined && performance.now() - this.loadedAt < SAVE_AFTER_MS) return;
    const read = async (): Promise<void> => {
      for (const [record, link] of parseDisposable(indexSchema, await this.files.readText(FILE)) ?? []) {
        if (!this.links.has(record)) this.links.set(record, link);
      }
      this.loadedAt = performance.now();
    };
    await this.loading.run(FILE, read);
  }
}
