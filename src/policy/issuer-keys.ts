import { hash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { createLocalJWKSet, errors, type JWTVerifyGetKey } from 'jose';
import * as z from 'zod';
import type { Config } from '../config.ts';
import { explain, hasCode, LarderError } from '../errors.ts';
import type { Logger } from '../logger.ts';
import { parseDisposable } from '../storage/disposable.ts';
import type { Files } from '../storage/files.ts';
import { decodeText } from '../text.ts';
import type { UpstreamClient } from '../upstream/client.ts';
import { namedHost } from '../upstream/named-host.ts';

export type IssuerConfig = Config['access']['issuers'][number];

/** So long a key that its issuer has withdrawn may still count. */
export const REFRESH_EVERY_MS = 600_000;
/** Anybody can send a token with an unknown key, so the issuer is not asked more often. */
const PAUSE_MS = 10_000;

const keySet = z.object({ keys: z.array(z.looseObject({ kty: z.string() })).min(1) });
type KeySet = z.infer<typeof keySet>;

/** The public keys of an issuer. The last known ones are in the store, and serve while it cannot be asked. */
export class IssuerKeys {
  private keys: JWTVerifyGetKey | undefined;
  /** Resolves to why the keys may be out of date, if they may. */
  private refreshed: Promise<unknown> = Promise.resolve();
  private refreshedAt = Number.NEGATIVE_INFINITY;
  private readonly path: string;

  constructor(
    private readonly config: IssuerConfig,
    private readonly client: UpstreamClient,
    private readonly files: Files,
    private readonly logger: Logger,
  ) {
    this.path = `state/issuers/${hash('sha256', `${config.issuer} ${config.keysUrl ?? ''}`)}.json`;
  }

  /** Reads the last known keys, and keeps them up to date in the background. @throws STORAGE */
  async start(): Promise<void> {
    await this.restore();
    void this.refresh();
    setInterval(() => void this.refresh(), REFRESH_EVERY_MS).unref();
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

  /** Gets the current keys. @throws what the upstream client throws, UPSTREAM_INVALID */
  async fetch(): Promise<KeySet> {
    const { issuer, keysFile } = this.config;
    const text = keysFile ? await readFile(keysFile).then(decodeText, () => '') : JSON.stringify(await this.download());
    const keys = parseDisposable(keySet, text);
    if (keys) return keys;
    const source = keysFile ? `keysFile of ${issuer}` : `the answer of ${issuer}`;
    throw new LarderError('UPSTREAM_INVALID', `${source} is no JSON Web Key Set`);
  }

  private async download(): Promise<unknown> {
    const { issuer, keysUrl } = this.config;
    const upstream = namedHost(keysUrl ?? issuer, this.config);
    if (keysUrl) return (await this.client.getJson(upstream, new URL(keysUrl))).json;
    const document = new URL(`${issuer.replace(/\/$/, '')}/.well-known/openid-configuration`);
    const { json } = await this.client.getJson(upstream, document);
    const url = URL.parse(`${json['jwks_uri']}`);
    if (json['issuer'] === issuer && url?.protocol === 'https:') return (await this.client.getJson(upstream, url)).json;
    throw new LarderError('UPSTREAM_INVALID', `${document.host} does not name the keys of ${issuer}`, {
      hint: 'write issuer exactly as the claim iss has it, or set keysUrl',
    });
  }

  private refresh(): Promise<unknown> {
    if (performance.now() - this.refreshedAt < PAUSE_MS) return this.refreshed;
    this.refreshedAt = performance.now();
    this.refreshed = this.update().catch(async (error) => {
      const { issuer } = this.config;
      if (!hasCode(error, 'SEALED')) this.logger.warn('the keys of an issuer cannot be fetched', { issuer, error });
      await this.restore().catch(() => {}); // another replica may have had more luck
      return error;
    });
    return this.refreshed;
  }

  private async update(): Promise<void> {
    const keys = await this.fetch();
    this.keys = createLocalJWKSet(keys);
    if (this.config.keysFile) return;
    await this.files.writeText(this.path, JSON.stringify(keys)).catch((error) => {
      this.logger.warn('the keys of an issuer cannot be stored', { issuer: this.config.issuer, error });
    });
  }

  private async restore(): Promise<void> {
    const keys = this.config.keysFile ? undefined : parseDisposable(keySet, await this.files.readText(this.path));
    if (keys) this.keys = createLocalJWKSet(keys);
  }
}
