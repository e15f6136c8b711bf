import { hasCode } from '../common/errors.ts';
import type { Logger } from '../common/logger.ts';
import type { IssuedToken } from '../policy/identity/issued-tokens.ts';
import type { Files } from '../storage/files.ts';
import { Tally } from '../storage/tally.ts';

interface TokensWithUses {
  readonly tokens: readonly IssuedToken[];
  /** Earlier uses may be missing. Undefined when the uses cannot be read. */
  readonly usesSince?: string;
}

/**
 * Records when each issued token was last used, at any replica. The times have a file of their own, because replicas of
 * 0.4 refuse unknown fields in `state/tokens.json`, and because every replica reads that file again after each change.
 */
export class TokenUses extends Tally<[id: string]> {
  constructor(files: Files, logger: Logger) {
    super(files, 'state/counts-v1/token-uses.json', logger, { maxRows: 20_000 });
  }

  /** Adds `lastUsedAt` to the tokens. If the uses cannot be read, the tokens are still listed, so that you can revoke them. */
  async addTo(tokens: readonly IssuedToken[]): Promise<TokensWithUses> {
    try {
      const { since, rows } = await this.read();
      const lastUses = new Map(rows.map(([[id], , lastAt]) => [id, new Date(lastAt).toISOString()]));
      return {
        tokens: tokens.map((token) => ({ ...token, lastUsedAt: lastUses.get(token.id) })),
        usesSince: new Date(since).toISOString(),
      };
    } catch (error) {
      if (!hasCode(error, 'STORAGE')) throw error;
      return { tokens };
    }
  }
}
