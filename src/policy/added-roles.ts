import * as z from 'zod';
import { Pattern } from '../address/pattern.ts';
import { type State, type StateFile, textAcceptedBy } from '../storage/state.ts';
import type { StateStore } from '../storage/state-store.ts';
import type { Grant } from './client.ts';

/** An entry is kept this much longer than its token lasts, because a clock may be wrong. */
const MARGIN_MS = 30 * 86_400_000;

const entrySchema = z.strictObject({
  roles: z.array(z.enum(['refresh', 'warm'])),
  refreshAddresses: z.array(textAcceptedBy((text) => new Pattern(text))).optional(),
  /** In milliseconds since the epoch. */
  expiresAt: z.number(),
});
type Entries = Readonly<Record<string, z.infer<typeof entrySchema>>>;

export const ADDED_ROLES_FILE: StateFile<Entries> = {
  path: 'state/token-roles.json',
  schema: z.record(z.string(), entrySchema),
  initial: {},
};

/**
 * The roles refresh and warm of issued tokens, by the token's ID. They have a file of their own, because earlier releases
 * refuse all of `state/tokens.json` for a role or a field that they do not know.
 */
export class AddedRoles {
  readonly state: State<Entries>;

  constructor(store: StateStore) {
    this.state = store.follow(ADDED_ROLES_FILE);
  }

  /** Is empty until the file has been read, so that a token never has more roles than it was given. */
  get entries(): Entries {
    return this.state.isKnown ? this.state.value : ADDED_ROLES_FILE.initial;
  }

  /** Call it before the token is stored. Writes nothing for a token without these roles. @throws STORAGE */
  async add(id: string, grant: Grant, expiresAt: number): Promise<void> {
    const roles = grant.roles.filter((role) => role === 'refresh' || role === 'warm');
    if (roles.length === 0) return;
    await this.state.update((entries) => {
      const current = Object.entries(entries).filter(([, entry]) => entry.expiresAt + MARGIN_MS > Date.now());
      const refreshAddresses = grant.refreshAddresses?.slice();
      return { ...Object.fromEntries(current), [id]: { roles, refreshAddresses, expiresAt } };
    });
  }
}
