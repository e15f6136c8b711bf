import type { Server } from 'node:http';
import type { Environment } from './common/environment.ts';
import type { Logger } from './common/logger.ts';
import { createActivity } from './parts/activity.ts';
import { type Base, createBase } from './parts/base.ts';
import { createHttp, type Parts } from './parts/http.ts';
import { createIdentity } from './parts/identity.ts';
import { createJobs, type JobParts } from './parts/jobs.ts';
import { startKinds } from './parts/kinds.ts';
import { createRules } from './parts/rules.ts';
import { createStorage } from './parts/storage.ts';
import type { Config } from './settings/schema.ts';

export interface App extends JobParts, Pick<Parts, 'store' | 'redis' | 'background' | 'adminToken'> {
  readonly server: Server;
  /** Finishes requests under way, then releases everything. */
  close(): Promise<void>;
}

/** Creates every part, from the storage up to the server. */
export async function createApp(config: Config, logger: Logger, environment: Environment): Promise<App> {
  const base = await createBase(config, logger, environment);
  try {
    return await createParts(base);
  } catch (error) {
    await base.close();
    throw error;
  }
}

/** Each step gets only the parts of earlier steps, so the compiler checks their order. */
async function createParts(base: Base): Promise<App> {
  const storage = await createStorage(base);
  const activity = createActivity(base);
  const rules = await createRules(base, activity);
  const kinds = await startKinds({ ...base, ...storage, ...activity, ...rules });
  const identity = await createIdentity(base, activity);
  const jobs = createJobs({ ...base, ...storage, ...activity, ...rules, ...kinds });
  const parts = { ...base, ...storage, ...activity, ...rules, ...kinds, ...identity, ...jobs };
  const http = await createHttp(parts);

  const close = async (): Promise<void> => {
    jobs.schedules.close();
    await http.leave();
    jobs.jobs.close();
    await http.close();
    await activity.audit.close();
    await Promise.all([storage.artifacts.close(), kinds.pages.descriptions.close()]);
    http.responses.count();
    await Promise.all(Object.values(activity.counts).map((counts) => counts.flush()));
    await Promise.all([storage.catalog.close(), ...kinds.allKinds.map((kind) => kind.close?.())]);
    await kinds.shared.usedLists.share();
    await storage.documents.close();
    await base.close();
    await storage.spareScratch.close();
  };
  return { ...parts, server: http.server, close };
}
