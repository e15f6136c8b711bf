import type { Download } from '../mirror/download.ts';
import type { Problem } from '../terraform/input.ts';
import { remember } from '../terraform/parser.ts';

/** A file that `init` downloads. */
export interface Item {
  /** Such as `registry.terraform.io/hashicorp/aws 5.1.0 linux_amd64`. */
  readonly name: string;
  /** Whether it holds a module. */
  readonly isPackage?: boolean;
  /** Whether planning has found it in the store, or has put it there. */
  readonly isStored?: boolean;
  /** Whether planning has stored it. */
  readonly isNew?: boolean;
  /** Rejects when the mirror cannot have it. */
  find(): Promise<Omit<Download, 'open'>>;
}

/** Is told of each item once. @param neededBy the first root modules that need it, complete when the plan is */
export type OnItem = (item: Item, neededBy: ReadonlySet<string>) => void;

const LISTED_ROOTS = 10;
const LISTED_UNITS = 3;
const LISTED_PROBLEMS = 10_000;
const MAX_ITEMS = 50_000;

/** What a plan has found so far, each thing once. */
export class Findings {
  /** What the reader should know, but is no bad news. */
  readonly notes = new Set<string>();
  private readonly reported = new Map<string, Problem>();
  /** The units that a problem of a shared file affects, by its key in `reported`. */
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

  /** @param root the directory or file that needs the item; empty for what operators list themselves */
  add(item: Item, root: string): void {
    const known = this.neededBy.get(item.name);
    const roots = known ?? new Set();
    if (root && roots.size < LISTED_ROOTS) roots.add(root);
    if (known) return;
    if (this.neededBy.size < MAX_ITEMS) {
      this.neededBy.set(item.name, roots);
      this.onItem(item, roots);
    } else this.report([{ file: '.', message: 'the request is over the limit of 50,000 items; split it' }]);
  }

  /** @param unit the directory of a unit that has the problems because of another file */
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

/** Returns an item that the mirror cannot have. */
export function unavailable(name: string, error: unknown): Item {
  return { name, find: () => Promise.reject(error) };
}
