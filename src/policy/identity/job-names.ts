import * as z from 'zod';
import { nextRunOf } from '../../common/async.ts';
import type { State, StateFile } from '../../storage/state.ts';
import type { StateStore } from '../../storage/state-store.ts';
import type { Exchange } from './client.ts';

const HOUR_MS = 3_600_000;
/** A revocation is kept this much longer than its tokens last, because a clock may be wrong. */
const MARGIN_MS = 24 * HOUR_MS;
/** Past this, the names whose tokens expire first are no longer listed. A revocation is never dropped early. */
const MAX_NAMES = 10_000;

/** All times are in milliseconds since the epoch. */
const namesSchema = z.object({
  /** No job token of the name lasts beyond `until`. */
  active: z.array(z.object({ name: z.string(), until: z.number() })),
  /** Job tokens with this name that were issued at or before `at` are refused. */
  revoked: z.array(z.object({ name: z.string(), at: z.number(), until: z.number() })),
});
type Names = z.infer<typeof namesSchema>;

export const JOB_NAMES_FILE: StateFile<Names> = {
  path: 'state/job-tokens.json',
  schema: namesSchema,
  initial: { active: [], revoked: [] },
};

/**
 * The names under which CI jobs have job tokens, and those whose tokens are revoked. The tokens themselves are not stored.
 * The active names are kept so that revoking a mistyped name is an error.
 */
export class JobNames {
  private readonly state: State<Names>;
  private readonly unwritten = new Map<string, number>();
  /** Many jobs begin at once, and share one write. */
  private readonly write = nextRunOf(() => this.writeNames());

  constructor(store: StateStore) {
    this.state = store.follow(JOB_NAMES_FILE);
  }

  /** Lists the names that may have a valid job token. @throws STORAGE */
  async list(): Promise<Names['active']> {
    return (await this.state.read()).active.filter(isCurrent);
  }

  /** Notes that a name has a job token. Writes about once an hour for each name. @throws STORAGE */
  async add(name: string, expiresAt: number): Promise<void> {
    const until = Math.ceil(expiresAt / HOUR_MS) * HOUR_MS;
    this.unwritten.set(name, Math.max(until, this.unwritten.get(name) ?? 0));
    await this.write();
  }

  /** Returns from memory whether `add` would change nothing. */
  has(name: string, expiresAt: number): boolean {
    return this.state.isKnown && covers(this.state.value, name, expiresAt);
  }

  /** Refuses the job tokens that these names have now. @param lifetimeMs of job tokens @throws STORAGE */
  async revoke(names: readonly string[], lifetimeMs: number): Promise<void> {
    const at = Date.now();
    await this.state.update(({ active, revoked }) => {
      const until = Math.max(at + lifetimeMs, ...active.map((each) => each.until)) + MARGIN_MS;
      const isOther = ({ name }: { name: string }): boolean => !names.includes(name);
      return {
        active: active.filter(isOther),
        revoked: [...revoked.filter(isOther).filter(isCurrent), ...names.map((name) => ({ name, at, until }))],
      };
    });
  }

  /** Reads the file unless this process has done so. @throws STORAGE */
  async load(): Promise<void> {
    if (!this.state.isKnown) await this.state.read();
  }

  /** Uses only the state in memory. @throws STORAGE before `load` has succeeded */
  isRevoked({ names, at }: Exchange): boolean {
    return this.state.value.revoked.some((revoked) => at <= revoked.at && names.includes(revoked.name));
  }

  private async writeNames(): Promise<void> {
    const noted = [...this.unwritten];
    this.unwritten.clear();
    const stored = await this.state.read();
    if (noted.every(([name, until]) => covers(stored, name, until))) return;
    await this.state.update(({ active, revoked }) => {
      const all = [...active, ...noted.map(([name, until]) => ({ name, until }))].filter(isCurrent);
      const latest = new Map(all.sort((a, b) => a.until - b.until).map((each) => [each.name, each]));
      const kept = [...latest.values()].sort((a, b) => a.until - b.until).slice(-MAX_NAMES);
      return { active: kept, revoked: revoked.filter(isCurrent) };
    });
  }
}

function covers({ active }: Names, name: string, expiresAt: number): boolean {
  return active.some((each) => each.name === name && each.until >= expiresAt);
}

function isCurrent({ until }: { until: number }): boolean {
  return until > Date.now();
}
