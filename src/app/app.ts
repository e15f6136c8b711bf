import type { Server } from 'node:http';
import type { Environment } from '../common/environment.ts';
import type { Logger } from '../common/logger.ts';
import type { Config } from '../settings/schema.ts';
import { createActivity } from './activity.ts';
import { type Base, createBase } from './base.ts';
import { createHttp } from './http.ts';
import { createIdentity } from './identity.ts';
import { createJobs, type JobParts } from './jobs.ts';
import { startKinds } from './kinds.ts';
import { createRules } from './rules.ts';
import { createStorage } from './storage.ts';

export interface App extends JobParts {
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

/** Each step adds its parts to those of the step before, so the compiler checks their order. */
async function createParts(base: Base): Promise<App> {
  const withStorage = await createStorage(base);
  const withActivity = createActivity(withStorage);
  const withRules = await createRules(withActivity);
  const withKinds = await startKinds(withRules);
  const withIdentity = await createIdentity(withKinds);
  const parts = createJobs(withIdentity);
  const http = await createHttp(parts);

  const close = async (): Promise<void> => {
    parts.schedules.close();
    await http.leave();
    parts.jobs.close();
    await http.close();
    await parts.audit.close();
    await Promise.all([parts.artifacts.close(), parts.pages.descriptions.close()]);
    http.responses.count();
    await Promise.all(Object.values(parts.counts).map((counts) => counts.flush()));
    await Promise.all([parts.catalog.close(), ...parts.allKinds.map((kind) => kind.close?.())]);
    await parts.shared.usedLists.share();
    await parts.metadataStore.close();
    await base.close();
    await parts.spareScratch.close();
  };
  return { ...parts, server: http.server, close };
}
