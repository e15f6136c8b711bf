import * as z from 'zod';
import { Pattern } from '../../address/pattern.ts';
import { type State, type StateFile, textAcceptedBy } from '../../storage/state.ts';
import type { StateStore } from '../../storage/state-store.ts';
import type { Grant } from './client.ts';

/** An entry is kept this much longer than its token lasts, because a clock may be wrong. */
const MARGIN_MS = 30 * 86_400_000;

const patterns = z.array(textAcceptedBy((text) => new Pattern(text))).optional();
const entrySchema = z.strictObject({
  roles: z.array(z.enum(['refresh', 'warm', 'publish'])),
  refreshAddresses: patterns,
  publishAddresses: patterns,
  /** In milliseconds since the epoch. */
  expiresAt: z.number(),
});
type Entry = z.infer<typeof entrySchema>;
type Entries = Readonly<Record<string, Entry>>;

export const ADDED_ROLES_FILE: StateFile<Entries> = {
  path: 'state/token-roles.json',
  schema: z.record(z.string(), entrySchema),
  initial: {},
};

export const PUBLISHERS_FILE: StateFile<Entries> = { ...ADDED_ROLES_FILE, path: 'state/token-publishers.json' };

/**
 * The roles refresh, warm and publish of issued tokens, by the token's ID. Earlier releases refuse a whole file for a role or
 * a field that they do not know. So these roles are not in `state/tokens.json`, and publish is in a third file.
 */
export class AddedRoles {
  private readonly roles: State<Entries>;
  private readonly publishers: State<Entries>;

  constructor(store: StateStore) {
    this.roles = store.follow(ADDED_ROLES_FILE);
    this.publishers = store.follow(PUBLISHERS_FILE);
  }

  /** The entries of each file. They are empty until it has been read, so a token never has more roles than it was given. */
  get entries(): Entries[] {
    return [this.roles, this.publishers].map((state) => (state.isKnown ? state.value : ADDED_ROLES_FILE.initial));
  }

  of(id: string): Omit<Entry, 'expiresAt'> {
    const [one, other] = this.entries.map((entries) => entries[id]);
    return { ...one, ...other, roles: [...(one?.roles ?? []), ...(other?.roles ?? [])] };
  }

  /** Reads the files. If that fails, `StateStore` reports it, and tokens keep the roles that were read last. */
  async read(): Promise<void> {
    await Promise.allSettled([this.roles.read(), this.publishers.read()]);
  }

  /** Call it before the token is stored. Writes nothing for a token without these roles. @throws STORAGE */
  async add(id: string, grant: Grant, expiresAt: number): Promise<void> {
    const addTo = (state: State<Entries>, added: Omit<Entry, 'expiresAt'>): Promise<unknown> =>
      state.update((entries) => {
        const current = Object.entries(entries).filter(([, entry]) => entry.expiresAt + MARGIN_MS > Date.now());
        return { ...Object.fromEntries(current), [id]: { ...added, expiresAt } };
      });
    const roles = grant.roles.filter((role) => role === 'refresh' || role === 'warm');
    if (roles.length > 0) await addTo(this.roles, { roles, refreshAddresses: grant.refreshAddresses?.slice() });
    if (grant.roles.includes('publish'))
      await addTo(this.publishers, { roles: ['publish'], publishAddresses: grant.publishAddresses?.slice() });
  }
}
