import { Cli, editionOf } from '../address/cli.ts';
import { Pattern, PLURALS } from '../address/pattern.ts';
import type { Version } from '../address/version.ts';
import { ignoreNotFound } from '../common/errors.ts';
import type { Logger } from '../common/logger.ts';
import { DAY_MS } from '../common/timing.ts';
import type { Job, Jobs } from '../jobs/jobs.ts';
import type { Mirrored } from '../mirror/mirrored.ts';
import { type News, selectSuccessors } from '../mirror/new-versions.ts';
import type { Offer } from '../mirror/offer.ts';
import type { ListUse } from '../mirror/used-lists.ts';
import type { MetadataStore } from '../storage/metadata-store.ts';
import type { Needs } from '../terraform/needs.ts';

const RETRY_AFTER_MS = 600_000;
const KEEP_MS = 365 * DAY_MS;

/** The job for one release, until it is known to have succeeded or to be cancelled. */
interface OpenAttempt {
  readonly job: string;
  readonly needs: Needs;
  /** When the job was last started, in milliseconds since the epoch. */
  readonly at: number;
}

/** A finished release is not fetched again after it was purged or evicted. */
type Attempt = OpenAttempt | 'finished';

/** The attempts for the releases of one address. Replicas share them. */
type Attempts = Record<Version, Attempt>;

interface FollowerOptions {
  readonly open: (use: ListUse) => Pick<Mirrored, 'versions'>;
  readonly jobs: Pick<Jobs, 'start' | 'get' | 'retry'>;
  readonly metadataStore: Pick<MetadataStore, 'get' | 'set'>;
  readonly logger: Pick<Logger, 'info' | 'warn'>;
}

/** Starts a warm job for each new release of an address that `warm.follow` names and that clients use, once the rules offer it. */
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

  /** Checks the version list of an address for new releases, in the background. */
  follow(use: ListUse): void {
    const { address } = use;
    if (!this.wants(address) || this.looking.has(address)) return;
    this.looking.add(address);
    this.look(use)
      .catch((error) => this.options.logger.warn('new releases could not be followed', { address, error }))
      .finally(() => this.looking.delete(address));
  }

  private async look(use: ListUse): Promise<void> {
    const { open, metadataStore } = this.options;
    const { value, stale } = await open(use).versions();
    if (stale) return;
    const key = `follow ${use.address}`;
    const attempts = { ...(await metadataStore.get<Attempts>(key, 0)) };
    const note = (version: Version, attempt: Attempt): Promise<void> => {
      attempts[version] = attempt;
      return metadataStore.set(key, { ...attempts }, KEEP_MS);
    };
    for (const [version, attempt] of Object.entries(attempts)) {
      const isOffered = value.versions.some((listed) => listed.version === version);
      if (attempt === 'finished' || !isOffered || !this.covers(use.address, version)) continue;
      const next = await this.resume(attempt);
      if (next !== attempt) await note(version, next);
    }
    const marked = value.versions.filter(({ isPrerelease }) => isPrerelease);
    const newcomers = value.newcomers.filter(
      (version) => this.covers(use.address, version) && !marked.some((listed) => listed.version === version),
    );
    for (const version of selectWanted(use.address, { stored: value.stored, newcomers })) {
      const needs = !attempts[version] && needsOf(use, version, value);
      if (!needs) continue;
      const attempt = await this.start(needs);
      this.options.logger.info('a new release is fetched', { release: `${use.address} ${version}`, job: attempt.job });
      await note(version, attempt);
    }
  }

  private covers(address: string, version: Version): boolean {
    return this.patterns.some((pattern) => pattern.covers({ address, version }));
  }

  private async start(needs: Needs): Promise<OpenAttempt> {
    return { job: await this.options.jobs.start('warm', needs), needs, at: Date.now() };
  }

  /** Retries a job in which anything has failed. Returns the attempt unchanged while its job runs or its retry is not due. */
  private async resume(attempt: OpenAttempt): Promise<Attempt> {
    const { jobs } = this.options;
    const job = await jobs.get(attempt.job).catch(ignoreNotFound);
    if (job?.state === 'running') return attempt;
    if (job && !hasFailed(job)) return 'finished';
    if (Math.abs(Date.now() - attempt.at) < RETRY_AFTER_MS) return attempt;
    if (!job) return this.start(attempt.needs); // only the newest jobs are kept
    await jobs.retry(job.id);
    return { ...attempt, at: Date.now() };
  }
}

/** Returns the new versions to fetch. Each edition of a CLI, such as `+ent`, is followed separately. */
function selectWanted(address: string, news: News): Version[] {
  if (!Cli.at(address)) return selectSuccessors(news);
  const editions = new Set(news.stored.map(({ version }) => editionOf(version)));
  return [...editions].flatMap((edition) =>
    selectSuccessors({
      stored: news.stored.filter(({ version }) => editionOf(version) === edition),
      newcomers: news.newcomers.filter((version) => editionOf(version) === edition),
    }),
  );
}

/** Returns undefined for a release that is built for none of the platforms for which other versions are stored. */
function needsOf({ kind, address }: ListUse, version: Version, { versions, stored }: Offer): Needs | undefined {
  const release = `${address} ${version}`;
  if (kind === 'repository') return undefined; // it has no versions
  if (kind === 'module') return { modules: [release] };
  const inUse = new Set(stored.flatMap(({ platforms }) => platforms));
  const listed = versions.find((each) => each.version === version)?.platforms ?? [];
  const platforms = [...inUse].filter((platform) => listed.length === 0 || listed.includes(platform));
  if (platforms.length === 0) return undefined;
  return { [PLURALS[kind] satisfies keyof Needs]: [release], platforms };
}

/** A cancelled job does not count as failed. */
function hasFailed({ state, problems, items }: Job): boolean {
  return state === 'done' && (problems.length > 0 || items.some((item) => item.state === 'failed'));
}
