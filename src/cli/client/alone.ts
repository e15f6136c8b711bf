/** Runs commands without `--server`. It is imported only then, because it loads all of the server's code. */

import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdtemp, rm } from 'node:fs/promises';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { createApp } from '../../app/app.ts';
import { createBase } from '../../app/base.ts';
import type { Environment } from '../../common/environment.ts';
import { LarderError } from '../../common/errors.ts';
import { createLogger } from '../../common/logger.ts';
import { type Diagnosis, diagnose } from '../../doctor/doctor.ts';
import { createSecret } from '../../policy/identity/secrets.ts';
import type { Config } from '../../settings/schema.ts';
import { actForOwnerOf, createForOwner } from '../../storage/owner.ts';
import { printError } from '../output/print.ts';
import { loadConfig } from '../server/load-config.ts';
import { Server, type ServerOptions } from './admin-client.ts';
import { announceTarget, confirmNewStore, HOW_TO_NAME_A_TARGET, hasStore, type Target } from './target.ts';

/** What a command does when its local store does not exist. A dry run simulates an empty one. */
type WithoutStore = 'create' | 'simulate' | 'refuse';

/** Calls a function with a server that runs in this process meanwhile, and the place of its store. */
export async function withOwnServer<T>(
  file: string | undefined,
  environment: Environment,
  withoutStore: WithoutStore,
  use: (server: Server, target: Target) => Promise<T>,
): Promise<T> {
  const config = loadWithWarnings(file, environment);
  const store = placeOfStore(config);
  const useStore = (server: Server): Promise<T> => use(server, { store });
  if (config.s3.bucket === null && !hasStore(config.data)) {
    if (withoutStore === 'simulate') {
      printError([`larder: warning: there is no store in ${store}, so this dry run assumes an empty one`]);
      const data = await mkdtemp(join(tmpdir(), 'larder-dry-run-'));
      const simulated = { ...config, data, log: { ...config.log, audit: null } };
      return withApp(simulated, environment, useStore).finally(() => rm(data, { recursive: true, force: true }));
    }
    if (withoutStore === 'refuse' && !existsSync(config.data))
      throw new LarderError('NOT_FOUND', `there is no store in ${resolve(config.data)}`, {
        hint: HOW_TO_NAME_A_TARGET,
      });
    await confirmNewStore(config.data);
  }
  return withApp(config, environment, useStore);
}

async function withApp<T>(config: Config, environment: Environment, use: (server: Server) => Promise<T>): Promise<T> {
  await actForOwnerOf(config.data);
  if (config.log.audit) await createForOwner(config.log.audit);
  const own = createSecret();
  config.access.tokens.push({ name: 'command line', token: own, roles: ['read', 'admin'] });
  // This server gets another publicUrl, but sources that name the configured one still lead to the mirror.
  if (config.publicUrl) config.warm.mirrorNames = [...config.warm.mirrorNames, new URL(config.publicUrl).host];
  const app = await createApp(
    { ...config, tls: { mode: 'off' }, publicUrl: 'http://127.0.0.1' },
    createLogger({ ...config.log, level: 'error' }, environment.log),
    environment,
  );
  await once(app.server.listen(0, '127.0.0.1'), 'listening');
  const { port } = app.server.address() as AddressInfo;
  return use(new Server(`http://127.0.0.1:${port}`, { token: own, source: 'input' })).finally(() => app.close());
}

/** Runs the checks of `doctor` without starting a server, because the fault may keep one from starting. */
export async function diagnoseAlone(
  options: ServerOptions,
  environment: Environment,
  targets: readonly string[],
): Promise<{ diagnosis: Diagnosis; target: Target }> {
  const config = loadWithWarnings(options.config, environment);
  const target = { store: placeOfStore(config) };
  announceTarget(target, options);
  if (!options.config && !options.json)
    printError([
      'larder: no mirror and no configuration file is named, so this checks the default settings; add --server or --config to check yours',
    ]);
  await actForOwnerOf(config.data);
  const logger = createLogger(config.log, environment.log);
  logger.silent = true; // the checks say it all
  const base = await createBase(config, logger, environment);
  return { diagnosis: await diagnose(base, targets).finally(base.close), target };
}

function placeOfStore({ s3: { bucket, prefix }, data }: Config): string {
  return bucket ? `s3://${bucket}/${prefix}` : resolve(data);
}

function loadWithWarnings(file: string | undefined, { variables }: Environment): Config {
  return loadConfig(file, variables, (message) => printError([`larder: ${message}`]));
}
