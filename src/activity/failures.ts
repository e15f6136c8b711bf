import * as z from 'zod';
import type { Background } from '../common/background.ts';
import type { Logger } from '../common/logger.ts';
import { type Infer, time } from '../schemas.ts';
import type { Files } from '../storage/files.ts';
import { Tally } from '../storage/tally.ts';

const LIMITS = { maxRows: 200, maxAgeMs: 24 * 3_600_000 };
/** In characters. Paths and reasons are cut, because a client chooses the path and the reason may quote it. */
const LONGEST_TEXT = 600;
const RULE_CODES = ['NOT_ALLOWED', 'TOKEN_REFUSED', 'FORBIDDEN', 'BLOCKED'];

const failureRowSchema = z.object({
  status: z.number(),
  code: z.string(),
  reason: z.string(),
  path: z.string(),
  client: z.string(),
  count: z.number(),
  lastAt: time,
});
export type FailureRow = Infer<typeof failureRowSchema>;
type Failure = Omit<FailureRow, 'count' | 'lastAt'>;

export const recentFailuresSchema = z.object({ failed: z.array(failureRowSchema), refused: z.array(failureRowSchema) });
export type RecentFailures = Infer<typeof recentFailuresSchema>;

type Key = [status: number, code: string, reason: string, path: string, client: string];

/** Why requests have failed lately. Refusals have a list of their own, so that they cannot crowd out the errors. */
export class Failures {
  private readonly failed: Tally<Key>;
  private readonly refused: Tally<Key>;

  constructor(files: Files, logger: Logger) {
    this.failed = new Tally(files, 'state/counts-v1/failed.json', logger, LIMITS);
    this.refused = new Tally(files, 'state/counts-v1/refused.json', logger, LIMITS);
  }

  start(background: Background): void {
    this.failed.start(background);
    this.refused.start(background);
  }

  /** Ignores 404 and 401, which are normal: clients ask for what may not exist, and first ask without their token. */
  record({ status, code, reason, path, client }: Failure): void {
    const key: Key = [status, code, reason.slice(0, LONGEST_TEXT), path.slice(0, LONGEST_TEXT), client];
    if (status >= 500) this.failed.add(key);
    else if (RULE_CODES.includes(code)) this.refused.add(key);
  }

  /** Lists the latest first. @throws STORAGE */
  async list(): Promise<RecentFailures> {
    const [failed, refused] = await Promise.all([rowsOf(this.failed), rowsOf(this.refused)]);
    return { failed, refused };
  }

  async flush(): Promise<void> {
    await Promise.all([this.failed.flush(), this.refused.flush()]);
  }
}

async function rowsOf(tally: Tally<Key>): Promise<FailureRow[]> {
  return (await tally.read()).rows.map(([[status, code, reason, path, client], count, lastAt]) => {
    return { status, code, reason, path, client, count, lastAt: new Date(lastAt).toISOString() };
  });
}
