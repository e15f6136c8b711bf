import { unlessLate } from '../common/async.ts';
import { verify } from '../inventory/verify.ts';
import { logJobEnd } from '../jobs/job-log.ts';
import { Jobs } from '../jobs/jobs.ts';
import { ScheduleRuns } from '../jobs/schedule-runs.ts';
import { Schedules } from '../jobs/schedules.ts';
import { Refresher } from '../mirror/refresher.ts';
import { type Client, createClient, OPERATOR } from '../policy/identity/client.ts';
import { Follower } from '../warm/follow.ts';
import { recordNeeds } from '../warm/record-needs.ts';
import { warm } from '../warm/warm.ts';
import { WarmSlots } from '../warm/warm-slots.ts';
import type { IdentityParts } from './identity.ts';

const DESCRIBE_EVERY_MS = 300_000;
/** How long a scrape of the metrics waits for the store. */
const SCRAPE_WAIT_MS = 2_000;

export interface JobParts extends IdentityParts {
  readonly jobs: Jobs;
  readonly schedules: Schedules;
  readonly scheduleRuns: ScheduleRuns;
  /** Begins to refresh lists, and to follow releases and the blocks of outer mirrors. A command that runs without a server does not. */
  readonly refreshAhead: () => void;
}

/** Creates the parts that work without a waiting client. */
export function createJobs(parts: IdentityParts): JobParts {
  const { config, files, catalog, metadataStore, kinds, mirrors, workers, isSealed, background, metrics, logger } =
    parts;
  const { usedLists, timing } = parts.shared;
  const slots = new WarmSlots(config, timing.idleDownloadMs);
  const jobs = new Jobs(
    files,
    logger,
    {
      warm: (needs, job, signal) => {
        parts.shared.views.forMaintenance().metadata.forgetAbsent(); // an address may have been published a moment ago
        const client = clientOf(job.startedBy?.addresses, job.startedBy?.name);
        const planning = { workers, config, client, mirror: mirrors.forJob(client), signal };
        return warm(needs, job, { ...planning, slots, metrics, timing });
      },
      verify: (_needs, progress, signal) => verify(progress, { files, catalog, kinds, signal }),
    },
    (request, signal, addresses) => recordNeeds(request, { workers, config, client: clientOf(addresses), signal }),
    (job) => {
      logJobEnd(logger, job);
      if (job.state === 'cancelled') return;
      parts.audit.recordJob(job);
      if (!job.startedBy) void scheduleRuns.update(job);
    },
  );
  const scheduleRuns: ScheduleRuns = new ScheduleRuns(config.warm.schedules, files, jobs);
  const schedules = new Schedules(files, jobs, isSealed, logger, scheduleRuns);
  metrics.addFailedSchedules(async () => {
    if (parts.stateStore.failure) return undefined;
    const failures = await unlessLate(SCRAPE_WAIT_MS, scheduleRuns.listFailures()).catch(() => undefined);
    return failures?.length;
  });

  const { open } = mirrors.for(OPERATOR);
  const refresher = new Refresher({
    ...parts,
    usedLists,
    open,
    follower: new Follower(config.warm.follow, { open, jobs, metadataStore, logger }),
    freshMs: config.freshness.versions,
    requestsPerSecond: config.limits.refreshesPerSecond,
  });
  const refreshAhead = (): void => {
    usedLists.start(background);
    refresher.start(background);
    parts.outerBlocks.start(background);
    background.every('reading the descriptions of modules', DESCRIBE_EVERY_MS, () => parts.browse.updateDescriptions());
  };
  return { ...parts, jobs, schedules, scheduleRuns, refreshAhead };
}

/** Returns the client whose rights a job has. A token that is limited to some addresses limits its jobs too. */
function clientOf(addresses?: readonly string[], name = 'the client'): Client {
  return addresses ? createClient('', { name, roles: ['read'], addresses }) : OPERATOR;
}
