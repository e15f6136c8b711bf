import * as z from 'zod';
import { KIND_NAMES } from '../address/pattern.ts';
import type { Background } from '../common/background.ts';
import { DAY_MS } from '../common/timing.ts';
import type { MetadataStore } from '../storage/metadata-store.ts';

/** How long an unused list is remembered. This covers holidays, during which `warm.follow` should go on. */
const KEEP_MS = 30 * DAY_MS;
const MAX_LISTS = 5_000;
const SHARE_EVERY_MS = 10_000;
const KEY = 'used lists';

const useSchema = z.object({
  kind: z.enum(KIND_NAMES),
  address: z.string(),
  /** How often clients have requested the list. The count decays with a half-life of one day. */
  count: z.number(),
  /** In milliseconds since the epoch. */
  lastAt: z.number(),
});
export type ListUse = z.infer<typeof useSchema>;

/** Counts the requests for each list of versions. Replicas share the counts through `MetadataStore`. */
export class UsedLists {
  /** By address. */
  private readonly uses = new Map<string, ListUse>();
  private readonly unshared = new Map<string, ListUse>();

  constructor(private readonly metadataStore: Pick<MetadataStore, 'get' | 'set'>) {}

  start(background: Background): void {
    background.every('sharing which lists are used', SHARE_EVERY_MS, () => this.share(), 0);
  }

  note(kind: ListUse['kind'], address: string, count: number): void {
    const use = { kind, address, count, lastAt: Date.now() };
    addUse(this.uses, use);
    addUse(this.unshared, use);
  }

  list(): Iterable<ListUse> {
    return this.uses.values();
  }

  /**
   * Adds this replica's new counts to the shared ones, and adopts the result. If two replicas do so at the same moment,
   * some counts are lost.
   */
  async share(): Promise<void> {
    const { data: shared = [] } = z.array(useSchema).safeParse(await this.metadataStore.get(KEY, 0));
    const merged = new Map(shared.map((use) => [use.address, use]));
    for (const use of this.unshared.values()) addUse(merged, use);
    const kept = [...merged.values()].filter(({ lastAt }) => Date.now() - lastAt < KEEP_MS).sort(mostUsedFirst);
    kept.splice(MAX_LISTS);
    const hasChanged = this.unshared.size > 0;
    this.unshared.clear();
    this.uses.clear();
    for (const use of kept) this.uses.set(use.address, use);
    if (hasChanged) await this.metadataStore.set(KEY, kept, KEEP_MS);
  }
}

export function mostUsedFirst(a: ListUse, b: ListUse): number {
  return countAt(b, a.lastAt) - a.count;
}

function countAt({ count, lastAt }: ListUse, time: number): number {
  return count * 2 ** ((lastAt - time) / DAY_MS);
}

function addUse(uses: Map<string, ListUse>, use: ListUse): void {
  const known = uses.get(use.address);
  const lastAt = Math.max(use.lastAt, known?.lastAt ?? 0);
  uses.set(use.address, { ...use, lastAt, count: countAt(use, lastAt) + (known ? countAt(known, lastAt) : 0) });
}
