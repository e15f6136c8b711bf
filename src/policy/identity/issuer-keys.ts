import { hash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { createLocalJWKSet, errors, type JWTVerifyGetKey } from 'jose';
import * as z from 'zod';
import type { Background } from '../../common/background.ts';
import { explain, hasCode, LarderError } from '../../common/errors.ts';
import { parseDisposable } from '../../common/json.ts';
import type { Logger } from '../../common/logger.ts';
import { decodeText } from '../../common/text.ts';
import type { Config } from '../../settings/schema.ts';
import type { State, StateFile } from '../../storage/state.ts';
import type { StateStore } from '../../storage/state-store.ts';
import type { UpstreamClient } from '../../upstream/http-client.ts';
import { namedHost } from '../../upstream/named-host.ts';

export type IssuerConfig = Config['access']['issuers'][number];

/** How often the keys are fetched. A key that its issuer has removed may still be accepted for this long. */
const REFRESH_EVERY_MS = 600_000;
/** The minimum time between fetches. A token with an unknown key triggers a fetch, and any client can send one. */
const PAUSE_MS = 10_000;

/** Kubernetes serves its keys only as `application/jwk-set+json` (RFC 7517). */
const ACCEPT = 'application/json, application/jwk-set+json, */*;q=0.5';

const keySet = z.object({ keys: z.array(z.looseObject({ kty: z.string() })).min(1) });
type KeySet = z.infer<typeof keySet>;

/** Describes the file with the last known keys of an issuer. */
export function keysFileOf({ issuer, keysUrl }: IssuerConfig): StateFile<KeySet | undefined> {
  const path = `state/issuers/${hash('sha256', `${issuer} ${keysUrl ?? ''}`)}.json`;
  return { path, schema: keySet, initial: undefined };
}

/** The public keys of an issuer. The last known keys are stored, and are used while the issuer is unreachable. */
export class IssuerKeys {
  private keys: JWTVerifyGetKey | undefined;
  /** The JSON that `keys` was built from. */
  private text = '';
  /** The last refresh. It resolves to its error if it has failed. */
  private refreshed: Promise<unknown> = Promise.resolve();
  private refreshedAt = Number.NEGATIVE_INFINITY;
  /** Undefined with `keysFile`. */
  private readonly stored: State<KeySet | undefined> | undefined;
  /** The keys that the store had when it was last read or written. */
  private storedKeys: KeySet | undefined;

  constructor(
    private readonly config: IssuerConfig,
    private readonly client: UpstreamClient,
    store: StateStore,
    private readonly logger: Logger,
    private readonly onChange: () => void,
  ) {
    this.stored = config.keysFile ? undefined : store.follow(keysFileOf(config));
  }

  /** Reads the last known keys, and keeps them up to date in the background. */
  async start(background: Background): Promise<void> {
    await this.restore();
    const { issuer, keysFile } = this.config;
    const refresh = async (): Promise<void> => {
      const problem = await this.refresh();
      if (problem && !hasCode(problem, 'SEALED')) throw problem;
    };
    background.every(`refreshing the keys of ${issuer}`, keysFile ? 2 * PAUSE_MS : REFRESH_EVERY_MS, refresh, 0);
  }

  /** Finds the key of a token. @throws UPSTREAM_UNREACHABLE when the issuer may have a key that is not known here */
  readonly find: JWTVerifyGetKey = async (header, token) => {
    try {
      if (this.keys) return await this.keys(header, token);
    } catch (error) {
      if (!(error instanceof errors.JWKSNoMatchingKey)) throw error;
    }
    const problem = await this.refresh();
    try {
      if (this.keys) return await this.keys(header, token);
    } catch (error) {
      if (!problem) throw error;
    }
    const message = `the token cannot be checked, because its key is not known: ${explain(problem)}`;
    throw new LarderError('UPSTREAM_UNREACHABLE', message);
  };

  private refresh(): Promise<unknown> {
    if (performance.now() - this.refreshedAt < PAUSE_MS) return this.refreshed;
    this.refreshedAt = performance.now();
    this.refreshed = this.update().catch(async (error) => {
      const { issuer } = this.config;
      if (!hasCode(error, 'SEALED')) this.logger.warn('the keys of an issuer cannot be fetched', { issuer, error });
      await this.restore(); // another replica may have fetched them
      return error;
    });
    return this.refreshed;
  }

  private async update(): Promise<void> {
    const keys = await fetchKeys(this.config, this.client);
    this.use(keys);
    if (!this.stored) return;
    this.storedKeys = await this.stored.read().catch(() => this.storedKeys);
    if (JSON.stringify(this.storedKeys) === this.text && this.stored.isGood) return;
    try {
      this.storedKeys = await this.stored.replace(keys);
    } catch (error) {
      this.logger.warn('the keys of an issuer cannot be stored', { issuer: this.config.issuer, error });
    }
  }

  /** Uses the stored keys only if they have changed. Otherwise they may be older than ours, and include a removed key. */
  private async restore(): Promise<void> {
    const keys = await this.stored?.read().catch(() => undefined); // the store reports why
    if (!keys || keys === this.storedKeys) return;
    this.storedKeys = keys;
    this.use(keys);
  }

  private use(keys: KeySet): void {
    const text = JSON.stringify(keys);
    if (text === this.text) return;
    this.keys = createLocalJWKSet(keys);
    this.text = text;
    this.onChange();
  }
}

/** Gets the current keys of an issuer. @throws what the upstream client throws, UPSTREAM_INVALID */
export async function fetchKeys(config: IssuerConfig, client: UpstreamClient): Promise<KeySet> {
  const { issuer, keysFile } = config;
  const source = `${keysFile ? 'keysFile' : 'the answer'} of ${issuer}`;
  const unreadable = (cause: NodeJS.ErrnoException): never => {
    throw new LarderError('UPSTREAM_UNREACHABLE', `${source} cannot be read: ${cause.code}`, { cause });
  };
  const keys = keysFile
    ? parseDisposable(keySet, await readFile(keysFile).then(decodeText, unreadable))
    : keySet.safeParse(await download(config, client)).data;
  if (keys) return keys;
  throw new LarderError('UPSTREAM_INVALID', `${source} is no JSON Web Key Set`);
}

async function download(config: IssuerConfig, client: UpstreamClient): Promise<unknown> {
  const { issuer, keysUrl } = config;
  const upstream = {
    ...namedHost(keysUrl ?? issuer, config),
    accept: ACCEPT,
    loginSetting: 'its tokenFile in access.issuers',
  };
  if (keysUrl) return (await client.getJson(upstream, new URL(keysUrl))).json;
  const document = new URL(`${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`);
  const { json } = await client.getJson(upstream, document);
  const url = URL.parse(`${json['jwks_uri']}`);
  if (json['issuer'] === issuer && url?.protocol === 'https:') return (await client.getJson(upstream, url)).json;
  throw new LarderError('UPSTREAM_INVALID', `${document.host} does not name the keys of ${issuer}`, {
    hint: 'write issuer exactly as the claim iss has it, or set keysUrl',
  });
}
