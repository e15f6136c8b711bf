import type { Background } from '../background.ts';
import type { Logger } from '../logger.ts';
import type { Files } from '../storage/files.ts';
import { Tally } from '../storage/tally.ts';

const LIMITS = { maxRows: 200, maxAgeMs: 24 * 3_600_000 };
/** In characters. Clients choose the path, and with it a part of the reason. */
const LONGEST_TEXT = 600;
const RULE_CODES = ['NOT_ALLOWED', 'TOKEN_REFUSED', 'FORBIDDEN', 'BLOCKED'];

interface Failure {
  readonly status: number;
  readonly code: string;
  readonly reason: string;
  readonly path: string;
  readonly client: string;
}

export interface FailureRow extends Failure {
  readonly count: number;
  /** In ISO 8601. */
  readonly lastAt: string;
}

export type RecentFailures = Readonly<Record<'failed' | 'refused', readonly FailureRow[]>>;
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

  /** Ignores what is part of the protocols: clients ask for what may not exist, and first ask without their token. */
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
