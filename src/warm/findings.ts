import type { Version } from '../address/version.ts';
import { remember } from '../common/remember.ts';
import type { Download } from '../mirror/download.ts';
import type { Problem } from '../terraform/input.ts';
import { type ItemSubject, type NamedItem, nameItem } from '../terraform/needs.ts';
import { SlowLockFiles } from './slow-lock-files.ts';

/** Something that clients download, such as the archive of a provider for one platform. */
export interface Item {
  readonly fields: NamedItem;
  /** Whether the item was stored while planning, which has to read modules, or was in the store before. */
  readonly isStored?: boolean;
  /** Whether the item was fetched while planning. */
  readonly isNew?: boolean;
  /** Set if clients need the item only while the mirror is open: the stored version that a seal makes them choose. */
  readonly versionIfSealed?: Version;
  /** Rejects with the reason why the mirror cannot serve the item. */
  find(): Promise<Pick<Download, 'size' | 'store'>>;
}

/** Downloads an item unless it is stored. @param item its name */
export type StoreItem = (item: string, download: Pick<Download, 'size' | 'store'>) => Promise<void>;

/**
 * Is called once for each item.
 * @param neededBy the first root modules that need the item; the set grows until the plan is complete
 */
export type OnItem = (item: Item, neededBy: ReadonlySet<string>) => void;

const LISTED_ROOTS = 10;
const LISTED_UNITS = 3;
const LISTED_PROBLEMS = 10_000;
const LISTED_NOTES = 100;
const MAX_ITEMS = 50_000;

/** Collects the items, problems and notes of a plan, without duplicates. */
export class Findings {
  /** Remarks that do not change the exit status. */
  readonly notes = new Set<string>();
  readonly slowLockFiles = new SlowLockFiles();
  private readonly reported = new Map<string, Problem>();
  /** The Terragrunt units that a problem in an included file affects, by the problem's key in `reported`. */
  private readonly affected = new Map<string, Set<string>>();
  private readonly neededBy = new Map<string, Set<string>>();

  constructor(private readonly onItem: OnItem) {}

  get problems(): Problem[] {
    return Array.from(this.reported, ([key, problem]) => {
      const units = [...(this.affected.get(key) ?? [])];
      if (units.length === 0) return problem;
      const others = units.length > LISTED_UNITS ? ` and ${units.length - LISTED_UNITS} more` : '';
      return { ...problem, message: `${problem.message} (for ${units.slice(0, LISTED_UNITS).join(', ')}${others})` };
    });
  }

  get isEmpty(): boolean {
    return this.neededBy.size === 0 && this.reported.size === 0;
  }

  /** Returns whether any item is at this host. */
  hasItemAt(hostname: string): boolean {
    return [...this.neededBy.keys()].some((item) => item.startsWith(`${hostname}/`));
  }

  /** @param root the directory or file that needs the item; empty for an entry of a list or an option */
  add(item: Item, root: string): void {
    // A root module that needs the item even with a seal must not be merged with one that does not.
    const key = `${item.fields.item} ${item.versionIfSealed ?? ''}`;
    const known = this.neededBy.get(key);
    const roots = known ?? new Set();
    if (root && roots.size < LISTED_ROOTS) roots.add(root);
    if (known) return;
    if (this.neededBy.size < MAX_ITEMS) {
      this.neededBy.set(key, roots);
      this.onItem(item, roots);
    } else this.report([{ file: '.', message: 'the request is over the limit of 50,000 items; split it' }]);
  }

  /** Adds a note about a single file. A large repository may have thousands, so only the first are kept. */
  note(text: string): void {
    this.notes.add(this.notes.size < LISTED_NOTES ? text : `only the first ${LISTED_NOTES} notes are listed`);
  }

  /** @param unit the directory of a Terragrunt unit, when the problems are in a file that the unit includes */
  report(problems: readonly Problem[], unit?: string): void {
    for (const found of problems) {
      const isListed = this.reported.size < LISTED_PROBLEMS;
      const problem = isListed ? found : { file: '.', message: 'only the first 10,000 problems are listed' };
      const key = JSON.stringify(problem);
      this.reported.set(key, problem);
      if (unit !== undefined && isListed) remember(this.affected, key, () => new Set<string>()).add(unit);
    }
  }
}

/** Returns an item that the mirror cannot serve. */
export function unavailable(subject: ItemSubject, error: unknown): Item {
  return { fields: nameItem(subject), find: () => Promise.reject(error) };
}
