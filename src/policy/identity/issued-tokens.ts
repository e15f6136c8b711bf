import { hash, randomBytes } from 'node:crypto';
import * as z from 'zod';
import { Pattern } from '../../address/pattern.ts';
import { nextRunOf, unlessLate } from '../../common/async.ts';
import { LarderError } from '../../common/errors.ts';
import { formatTime } from '../../common/text.ts';
import { type Infer, time } from '../../schemas.ts';
import { rights } from '../../settings/schema.ts';
import { type State, type StateFile, textAcceptedBy } from '../../storage/state.ts';
import type { StateStore } from '../../storage/state-store.ts';
import { AddedRoles } from './added-roles.ts';
import { type Client, createClient, type Grant, unlessExpired } from './client.ts';
import { narrowGrant } from './own-tokens.ts';
import { createSecret } from './secrets.ts';

/** Tells these tokens from those of registries, also when they have expired, and lets secret scanners find them. */
export const TOKEN_PREFIX = 'larder_';

const MAX_TOKENS = 10_000;
/** How many expired tokens stay in the file, because the clock by which they have expired may be wrong. */
const KEPT_EXPIRED = 1_000;
/** A further sign-in of the same person ends their oldest one. */
const MAX_SIGN_INS_OF_ONE = 20;
const MAX_OWN_TOKENS = 20;
const CODE_LIFETIME_MS = 120_000;
/** How long before a token expires operators are warned. */
const WARNING_MS = 14 * 86_400_000;
/** How long `status` and `/metrics` wait for the first read of the tokens. */
const FIRST_READ_MS = 1_000;

/** A token as it is shown to operators, without its secret. */
export const issuedTokenSchema = z.object({
  id: z.string(),
  name: z.string(),
  ...rights,
  by: z.string().optional().describe('Who has created it; missing for a sign-in'),
  label: z.string().optional().describe("What a person's own token is used for"),
  createdAt: time,
  expiresAt: time,
  expiresSoon: z
    .literal(true)
    .optional()
    .describe('Set during the last 14 days of a token that an operator has created'),
  lastUsedAt: time.optional().describe('Only in lists. Missing when no use was recorded; up to 30 s behind'),
});
export type IssuedToken = Infer<typeof issuedTokenSchema>;

export const createdTokenSchema = issuedTokenSchema.extend({
  token: z.string().describe('The secret, which cannot be had again'),
});
export type CreatedToken = Infer<typeof createdTokenSchema>;

/** What a person may do after signing in. */
export interface PersonalGrant extends Grant {
  /** The claim `sub`. A rule may give several people one name. */
  readonly person: string;
  /**
   * Set for the web UI and `larder login`. Only such a short sign-in manages the person's own tokens: a token that lies in
   * a file for weeks must not be able to create its successor.
   */
  readonly isSession?: true;
}

/** Strict, because an entry with a misspelled `addresses` or `code` would have more rights. */
const entrySchema = z.strictObject({
  id: z.string(),
  /** The SHA-256 of the secret, in hexadecimal. */
  sha256: z.string().regex(/^[\da-f]{64}$/, 'expected a SHA-256 in hexadecimal'),
  name: z.string(),
  roles: z.array(z.enum(['read', 'admin'])),
  addresses: z.array(textAcceptedBy((text) => new Pattern(text))).optional(),
  person: z.string().optional(),
  isSession: z.literal(true).optional(),
  /** The `person` who has created an own token. A field of its own, or the token would count towards `MAX_SIGN_INS_OF_ONE`. */
  owner: z.string().optional(),
  label: z.string().optional(),
  by: z.string().optional(),
  createdAt: z.string(),
  expiresAt: z.string().refine((text) => Number.isFinite(Date.parse(text)), 'expected a time in ISO 8601'),
  /** Set while the secret is an authorization code: the PKCE proof to expect, and the lifetime of the later token. */
  code: z.strictObject({ proof: z.string(), lifetimeMs: z.number() }).optional(),
});
type Entry = Infer<typeof entrySchema>;

export const TOKENS_FILE: StateFile<readonly Entry[]> = {
  path: 'state/tokens.json',
  schema: z.array(entrySchema),
  initial: [],
};

/** The tokens that the mirror has issued to people and programs. The store has only their hashes. */
export class IssuedTokens {
  private readonly state: State<readonly Entry[]>;
  private readonly added: AddedRoles;
  private indexed: { readonly entries: readonly Entry[]; readonly added: readonly object[] } | undefined;
  /** By the SHA-256 of the token. */
  private clients = new Map<string, { readonly id: string; readonly client: Client }>();
  /** A read that is under way may miss a token that another replica has just issued. */
  private readonly readAgain = nextRunOf(() => this.state.read());

  /** @param onUse is called with the ID of a token for each request that has the token or one of its download links */
  constructor(
    store: StateStore,
    private readonly onUse: (id: string) => void = () => {},
  ) {
    this.state = store.follow(TOKENS_FILE);
    this.added = new AddedRoles(store);
  }

  /** Lists the tokens that have not expired, the newest first. @throws STORAGE */
  async list(): Promise<IssuedToken[]> {
    const entries = (await this.state.read()).filter((entry) => isValid(entry) && !entry.code);
    await this.added.read();
    return entries.map(this.describe).reverse();
  }

  /**
   * Lists the tokens with `expiresSoon`, the first to expire first. Returns undefined if the tokens cannot be read, which
   * `StateStore` reports.
   */
  async listExpiring(): Promise<IssuedToken[] | undefined> {
    if (!this.state.isKnown) await unlessLate(FIRST_READ_MS, this.readAgain()).catch(() => {});
    if (!this.state.isKnown) return undefined;
    const expiring = this.state.value.filter(expiresSoon).map(this.describe);
    return expiring.sort((a, b) => Date.parse(a.expiresAt) - Date.parse(b.expiresAt));
  }

  /** Finds the owner of a token in memory, and records the use. @param sha256 of the token */
  find(sha256: string): Client | undefined {
    if (!this.state.isKnown) return undefined; // `confirm` throws the reason
    const { value } = this.state;
    const added = this.added.entries;
    if (value !== this.indexed?.entries || this.indexed.added.some((entries, index) => entries !== added[index])) {
      const tokens = value.filter(({ code }) => !code);
      this.clients = new Map(tokens.map((one) => [one.sha256, { id: one.id, client: this.toClient(one) }]));
      this.indexed = { entries: value, added };
    }
    const found = this.clients.get(sha256);
    const client = unlessExpired(found?.client);
    if (found && client) this.onUse(found.id);
    return client;
  }

  /** Like `find`, but reads the store first. Concurrent callers share one read. @throws STORAGE */
  async confirm(sha256: string): Promise<Client | undefined> {
    await this.readAgain();
    if (this.find(sha256)) await this.added.read();
    return this.find(sha256);
  }

  /** @throws TOKEN_REFUSED, STORAGE */
  async get(sha256: string): Promise<Client> {
    const client = await this.confirm(sha256);
    if (client) return client;
    const hint = 'sign in again, or ask an operator for a new one; if setup.sh wrote the token, run it again';
    const expiresAt = this.clients.get(sha256)?.client.expiresAt;
    const message = expiresAt
      ? `the token has expired, on ${formatTime(expiresAt)}`
      : 'this mirror does not know the token: it is mistyped or has been revoked';
    throw new LarderError('TOKEN_REFUSED', message, { hint });
  }

  /** Returns a new token with its secret, which cannot be retrieved later. @throws INVALID_REQUEST, STORAGE */
  async create(grant: Grant, lifetimeMs: number, by: string): Promise<CreatedToken> {
    const token = createToken();
    const entry = { ...createEntry(token, grant, lifetimeMs), by };
    await this.added.add(entry.id, grant, Date.parse(entry.expiresAt));
    await this.state.update((entries) => add(entries, entry));
    return { ...this.describe(entry), token };
  }

  /**
   * Lists a person's own tokens and their other sign-ins, the newest first.
   * @param session the SHA-256 of the token with which the person has signed in
   * @throws FORBIDDEN, STORAGE
   */
  async listOwn(session: string): Promise<IssuedToken[]> {
    return listOwned(await this.state.read(), session)
      .map(this.describe)
      .reverse();
  }

  /** Returns a new token within the rights of a person. @throws FORBIDDEN, INVALID_REQUEST, STORAGE */
  async createOwn(
    session: string,
    label: string,
    addresses: readonly string[] | undefined,
    lifetimeMs: number,
  ): Promise<CreatedToken> {
    const signedIn = getSession(await this.state.read(), session); // so that a refusal takes no lock
    const token = createToken();
    const grant = narrowGrant(signedIn, addresses);
    const entry = { ...createEntry(token, grant, lifetimeMs), by: grant.name, owner: signedIn.person, label };
    await this.state.update((entries) => {
      // This also refuses a person who has just been revoked.
      if (listOwned(entries, session).filter(({ owner }) => owner).length < MAX_OWN_TOKENS) return add(entries, entry);
      const hint = 'revoke one first';
      throw new LarderError('INVALID_REQUEST', `one person can have at most ${MAX_OWN_TOKENS} personal tokens`, {
        hint,
      });
    });
    return { ...this.describe(entry), token };
  }

  /** Revokes tokens that `listOwn` lists, all or none. @throws FORBIDDEN, NOT_FOUND, STORAGE */
  async revokeOwn(session: string, ids: readonly string[]): Promise<IssuedToken[]> {
    const revoked = listOwned(await this.state.read(), session).filter(({ id }) => ids.includes(id));
    if (revoked.length < new Set(ids).size) throw new LarderError('NOT_FOUND', 'you have no token with this ID');
    await this.state.update((entries) => entries.filter((entry) => !revoked.some(({ id }) => id === entry.id)));
    return revoked.map(this.describe);
  }

  /** Returns an authorization code for a person who has signed in. @throws INVALID_REQUEST, STORAGE */
  async createCode(grant: PersonalGrant, proof: string, lifetimeMs: number): Promise<string> {
    const code = createSecret();
    const entry = { ...createEntry(code, grant, CODE_LIFETIME_MS), code: { proof, lifetimeMs } };
    await this.added.add(entry.id, grant, Date.parse(entry.expiresAt) + lifetimeMs);
    await this.state.update((entries) => add(entries, entry));
    return code;
  }

  /** Replaces an authorization code by a token, once among all replicas. @throws TOKEN_REFUSED, STORAGE */
  async redeemCode(code: string, proof: string): Promise<CreatedToken> {
    const sha256 = hash('sha256', code);
    const findCode = (entries: readonly Entry[]): Entry & { code: NonNullable<Entry['code']> } => {
      const found = entries.find((entry) => entry.sha256 === sha256 && isValid(entry));
      if (found?.code?.proof === proof) return { ...found, code: found.code };
      const message = 'the code has expired, has been used, or is for another client';
      throw new LarderError('TOKEN_REFUSED', message, { hint: 'sign in again' });
    };
    await this.confirm(sha256); // so that a wrong code takes no lock
    const pending = findCode(this.state.value);
    const token = createToken();
    const entry = { ...createEntry(token, pending, pending.code.lifetimeMs), id: pending.id }; // for `AddedRoles`
    await this.added.read();
    await this.state.update((entries) => {
      const { id } = findCode(entries);
      return add(
        entries.filter((other) => other.id !== id),
        entry,
      );
    });
    return { ...this.describe(entry), token };
  }

  /**
   * Revokes the tokens with these IDs, names or SHA-256 hashes, and returns them. Revokes none if one is unknown.
   * @param isKnownElsewhere whether a name is no error although it has no issued token, such as that of a CI job
   * @throws NOT_FOUND, STORAGE
   */
  async revoke(names: readonly string[], isKnownElsewhere = (_name: string) => false): Promise<IssuedToken[]> {
    let revoked: Entry[] = [];
    await this.state.update((entries) => {
      const valid = entries.filter(isValid);
      const unknown = names.findIndex(
        (name) => !isKnownElsewhere(name) && !valid.some((entry) => isNamed(entry, name)),
      );
      if (unknown >= 0) {
        // The text is not repeated, because it may be a secret.
        const which = names.length > 1 ? ` (number ${unknown + 1} of the ${names.length} given)` : '';
        throw new LarderError('NOT_FOUND', `no valid token has this ID or name${which}, so nothing was revoked`, {
          hint: 'larder tokens lists them; those of the settings are removed there',
        });
      }
      revoked = valid.filter((entry) => names.some((name) => isNamed(entry, name)));
      return entries.filter((entry) => !names.some((name) => isNamed(entry, name)));
    });
    return revoked.map(this.describe);
  }

  /** Revokes a token if it comes from a sign-in, and returns whether it has. @throws STORAGE */
  async signOut(sha256: string): Promise<boolean> {
    const isSignIn = (entry: Entry): boolean => entry.sha256 === sha256 && !entry.by;
    if (!this.find(sha256) || !this.state.value.some(isSignIn)) return false;
    await this.state.update((entries) => entries.filter((entry) => !isSignIn(entry)));
    return true;
  }

  /**
   * Returns all roles of a token. A created token without any stored role has the role refresh, because 0.4 stores it so.
   * That does not hold for a sign-in, which has no `by`.
   */
  private rolesOf({ id, roles, by }: Entry): Grant['roles'] {
    return roles.length === 0 && by !== undefined ? ['refresh'] : [...roles, ...this.added.of(id).roles];
  }

  private toClient(entry: Entry): Client {
    const grant = { ...entry, ...this.added.of(entry.id), roles: this.rolesOf(entry) };
    return { ...createClient(entry.sha256, grant, Date.parse(entry.expiresAt)), isSession: entry.isSession };
  }

  private readonly describe = (entry: Entry): IssuedToken => {
    const { id, name, addresses, by, label, createdAt, expiresAt } = entry;
    const token = { id, name, roles: this.rolesOf(entry), addresses, by, label, createdAt, expiresAt };
    return expiresSoon(entry) ? { ...token, expiresSoon: true } : token;
  };
}

/** Returns the warning of `status` about a token from `listExpiring`. */
export function describeExpiring({ id, name, expiresAt }: IssuedToken): string {
  const remedy = `replace it with one from larder create-token, and then run larder revoke-token ${id}`;
  return `the token ${name} expires on ${formatTime(expiresAt)}: ${remedy}`;
}

/** Sign-ins and people's own tokens are left out: they are short-lived, and their owners renew them without an operator. */
function expiresSoon(entry: Entry): boolean {
  const isCreatedByOperator = entry.by !== undefined && entry.owner === undefined;
  return isCreatedByOperator && isValid(entry) && Date.parse(entry.expiresAt) - Date.now() <= WARNING_MS;
}

function createToken(): string {
  return TOKEN_PREFIX + createSecret();
}

function createEntry(secret: string, grant: Grant & Pick<Entry, 'person' | 'isSession'>, lifetimeMs: number): Entry {
  const { name, roles, addresses, person, isSession } = grant;
  const times = { createdAt: new Date().toISOString(), expiresAt: new Date(Date.now() + lifetimeMs).toISOString() };
  return {
    id: randomBytes(6).toString('hex'),
    sha256: hash('sha256', secret),
    name,
    roles: roles.filter((role) => role === 'read' || role === 'admin'), // `AddedRoles` has the others
    addresses,
    person,
    isSession,
    ...times,
  };
}

/** @throws FORBIDDEN */
function getSession(entries: readonly Entry[], sha256: string): Entry & { person: string } {
  const found = entries.find((entry) => entry.sha256 === sha256 && entry.isSession && !entry.code && isValid(entry));
  if (found?.person) return { ...found, person: found.person };
  throw new LarderError('FORBIDDEN', 'only a person who has signed in with a company account has personal tokens', {
    hint: 'sign in to the web UI, or ask an operator for a token',
  });
}

/** Lists the valid tokens of the person with this session, except for the session itself. @throws FORBIDDEN */
function listOwned(entries: readonly Entry[], session: string): Entry[] {
  const { person } = getSession(entries, session);
  const others = entries.filter((entry) => entry.sha256 !== session && !entry.code && isValid(entry));
  return others.filter((entry) => (entry.owner ?? entry.person) === person);
}

/**
 * Adds an entry. Drops the codes that have expired, but at most one expired token, and only when there are many.
 * @throws INVALID_REQUEST
 */
function add(entries: readonly Entry[], added: Entry): Entry[] {
  const all = [...entries.filter((entry) => !entry.code || isValid(entry)), added];
  const valid = all.filter(isValid);
  const ended = valid.filter(({ person }) => person && person === added.person).slice(0, -MAX_SIGN_INS_OF_ONE);
  const expired = all.filter((entry) => !isValid(entry));
  expired.sort((a, b) => Date.parse(a.expiresAt) - Date.parse(b.expiresAt));
  const dropped = new Set([...ended, ...expired.slice(0, expired.length > KEPT_EXPIRED ? 1 : 0)]);
  if (valid.length - ended.length <= MAX_TOKENS) return all.filter((entry) => !dropped.has(entry));
  throw new LarderError('INVALID_REQUEST', `the mirror is at its limit of ${MAX_TOKENS} tokens`, {
    hint: 'an operator can revoke some, or shorten access.login.lifetime',
  });
}

function isNamed({ id, name, sha256 }: Entry, text: string): boolean {
  return [id, name.toLowerCase(), sha256].includes(text.toLowerCase());
}

function isValid({ expiresAt }: Entry): boolean {
  return Date.parse(expiresAt) > Date.now();
}
