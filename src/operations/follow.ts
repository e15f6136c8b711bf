import { Pattern } from '../address/pattern.ts';
import type { Version } from '../address/version.ts';
import { ignoreNotFound } from '../errors.ts';
import type { Logger } from '../logger.ts';
import type { Mirrored } from '../mirror/mirrored.ts';
import { selectSuccessors } from '../mirror/new-versions.ts';
import { DAY_MS, type ListUse } from '../mirror/used-lists.ts';
import type { Documents } from '../storage/documents.ts';
import type { Jobs } from './jobs.ts';
import type { Needs } from './plan.ts';

const RETRY_AFTER_MS = 600_000;
const KEEP_MS = 365 * DAY_MS;

/** The job for one release. Replicas share it, and a release that was purged or evicted is not fetched again. */
interface Attempt {
  /** Undefined when there is nothing left to do. */
  readonly job?: string;
  /** In milliseconds since the epoch. */
  readonly at: number;
}

interface FollowerOptions {
  readonly open: (use: ListUse) => Pick<Mirrored, 'versions'>;
  readonly jobs: Pick<Jobs, 'start' | 'get' | 'retry'>;
  readonly documents: Pick<Documents, 'get' | 'set'>;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
}

/** Starts a warm job for each new release of what `warm.follow` names and clients use, once the rules offer it. */
export class Follower {
  private readonly patterns: readonly Pattern[];
  private readonly looking = new Set<string>();

  constructor(
    patterns: readonly string[],
    private readonly options: FollowerOptions,
  ) {
    this.patterns = patterns.map((text) => new Pattern(text));
  }

  wants(address: string): boolean {
    return this.patterns.some((pattern) => pattern.matches(address));
  }

  /** Looks at a list in the background. */
  follow(use: ListUse): void {
    const { address } = use;
    if (!this.wants(address) || this.looking.has(address)) return;
    this.looking.add(address);
    this.look(use)
      .catch((error) => this.options.logger.warn('new releases could not be followed', { address, error }))
      .finally(() => this.looking.delete(address));
  }

  private async look(use: ListUse): Promise<void> {
    const { kind, address } = use;
    const { value, stale } = await this.options.open(use).versions();
    if (stale) return;
    const { versions, stored } = value;
    const isCovered = (version: Version): boolean => this.patterns.some((each) => each.covers({ address, version }));
    const inUse = new Set(stored.flatMap(({ platforms }) => platforms));
    for (const version of selectSuccessors({ stored, newcomers: value.newcomers.filter(isCovered) })) {
      const release = `${address} ${version}`;
      const listed = versions.find((each) => each.version === version)?.platforms ?? [];
      const platforms = [...inUse].filter((platform) => listed.length === 0 || listed.includes(platform));
      if (kind === 'module') await this.warm(release, { modules: [release] });
      else if (platforms.length > 0) await this.warm(release, { providers: [release], platforms });
    }
  }

  private async warm(release: string, needs: Needs): Promise<void> {
    const { jobs, documents, logger } = this.options;
    const key = `follow ${release}`;
    const note = (job?: string): Promise<void> => documents.set(key, { job, at: Date.now() }, KEEP_MS);
    const attempt = await documents.get<Attempt>(key, 0);
    if (!attempt) {
      const job = await jobs.start('warm', needs);
      logger.info('a new release is fetched', { release, job });
      return note(job);
    }
    if (!attempt.job || Math.abs(Date.now() - attempt.at) < RETRY_AFTER_MS) return;
    const job = await jobs.get(attempt.job).catch(ignoreNotFound);
    const hasFailed = job?.state === 'done' && job.problems.length + job.items.filter(isFailed).length > 0;
    if (hasFailed) await jobs.retry(job.id);
    await note(hasFailed || job?.state === 'running' ? job.id : undefined);
  }
}

function isFailed({ state }: { state: string }): boolean {
  return state === 'failed';
}
