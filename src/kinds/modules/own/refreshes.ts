import * as z from 'zod';
import type { State, StateFile } from '../../../storage/state.ts';
import type { StateStore } from '../../../storage/state-store.ts';

/** Stands for all repositories. */
const ALL = '*';
/** The limit of entries in the file. Beyond it, they are replaced by one request for all repositories. */
const MAX_REPOSITORIES = 1_000;

/** The number of the last refresh request, by the address of a repository. */
type Requests = Readonly<Record<string, number>>;

const REFRESHES_FILE: StateFile<Requests> = {
  path: 'state/refreshes.json',
  schema: z.record(z.string(), z.number()),
  initial: {},
};

/**
 * Tells all replicas that the tags of a repository have changed. Each request gets a higher number than those before it.
 * A list of tags notes the number that was current when its fetch began, so no clocks are compared.
 */
export class Refreshes {
  private readonly state: State<Requests>;

  constructor(store: StateStore) {
    this.state = store.follow(REFRESHES_FILE);
  }

  /** Returns the number of the last request that concerns a repository, from memory; 0 when none is known. */
  lastFor(repository: string): number {
    const requests = this.state.isKnown ? this.state.value : {};
    return Math.max(requests[ALL] ?? 0, requests[repository] ?? 0);
  }

  /** Returns a function that tells whether there has been no further request. */
  watch(): () => boolean {
    return this.state.watch();
  }

  /** Learns of the requests that other replicas have got a moment ago. @throws STORAGE */
  async read(): Promise<void> {
    await this.state.read();
  }

  /** @param repositories by default all @throws STORAGE */
  async request(repositories: readonly string[] = [ALL]): Promise<void> {
    await this.state.update((requests) => {
      // Based on the clock, so that the numbers keep growing even if the file was removed.
      const number = Math.max(Date.now(), ...Object.values(requests).map((earlier) => earlier + 1));
      const all = { ...requests, ...Object.fromEntries(repositories.map((repository) => [repository, number])) };
      return repositories.includes(ALL) || Object.keys(all).length > MAX_REPOSITORIES ? { [ALL]: number } : all;
    });
  }
}
