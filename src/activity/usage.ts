import * as z from 'zod';
import { hostnameHint, isHostname, Pattern, type Subject } from '../address/pattern.ts';
import type { Logger } from '../common/logger.ts';
import { type Paging, pagedSchema, pageOf } from '../paging.ts';
import { type Infer, kind, time } from '../schemas.ts';
import type { Files } from '../storage/files.ts';
import { Tally } from '../storage/tally.ts';
import type { Days } from './days.ts';

/** How often one client has downloaded one version. */
const usageRowSchema = z.object({
  kind,
  address: z.string(),
  version: z.string().optional(),
  client: z.string(),
  count: z.number(),
  lastAt: time,
});
export type UsageRow = Infer<typeof usageRowSchema>;

export const usageReportSchema = pagedSchema(usageRowSchema).extend({
  since: time.describe('Earlier downloads may be missing'),
});
export type UsageReport = Infer<typeof usageReportSchema>;

interface UsageQuery extends Paging {
  /** They match as the patterns of blocks do, so that the report shows all that a block would refuse. */
  readonly patterns: readonly string[];
  /** Leaves out all other addresses. Its hostname may be `*`. */
  readonly address?: string | undefined;
}

/** Counts the downloads of each client and version, across all replicas. */
export class Usage extends Tally<[kind: Subject['kind'], address: string, version: string, client: string]> {
  constructor(
    files: Files,
    logger: Logger,
    private readonly days: Days,
  ) {
    super(files, 'state/counts-v1/usage.json', logger, { maxRows: 20_000 });
  }

  record(client: string, { kind, address, version = '' }: Subject): void {
    this.add([kind, address, version, client]);
    this.days.recordDownload({ kind, address });
  }

  /** Lists the latest downloads first. @throws INVALID_ADDRESS, STORAGE */
  async report(query: UsageQuery): Promise<UsageReport> {
    const patterns = query.patterns.map((text) => new Pattern(text));
    const incomplete = patterns.find(({ parts: [first = ''] }) => !isHostname(first));
    if (incomplete) throw incomplete.invalid(hostnameHint(incomplete));
    const { since, rows } = await this.read();
    const found = rows.flatMap(([[kind, address, version, client], count, lastAt]) => {
      const subject = { kind, address, version: version || undefined };
      if (query.address && !isSameAddress(query.address, address)) return [];
      if (!patterns.some((pattern) => pattern.covers(subject))) return [];
      return { ...subject, client, count, lastAt: new Date(lastAt).toISOString() };
    });
    return { since: new Date(since).toISOString(), ...pageOf(found, query) };
  }
}

/** @param wanted may have `*` as its hostname */
function isSameAddress(wanted: string, address: string): boolean {
  const compared = wanted.startsWith('*/') ? address.replace(/^[^/]*/, '*') : address;
  return wanted.toLowerCase() === compared.toLowerCase();
}
