import type { Server } from 'node:http';
import express from 'express';
import { admin } from '../admin/admin.ts';
import { withOpenApi } from '../admin/openapi.ts';
import { listAdminRoutes } from '../admin/routes.ts';
import { LarderError } from '../common/errors.ts';
import { doctorProbe } from '../doctor/probe.ts';
import { pathOf } from '../http/audit.ts';
import { answerConditionally } from '../http/conditions.ts';
import { errorHandler } from '../http/errors.ts';
import { health } from '../http/health.ts';
import { login } from '../http/login.ts';
import { logRequests } from '../http/request-log.ts';
import { ResponseCache } from '../http/response-cache.ts';
import { createServer } from '../http/server.ts';
import { webUi } from '../http/web-ui.ts';
import { clientRoutes } from '../routes/routes.ts';
import { upgradeRoutes } from '../upgrade/api.ts';
import { addEarlierMetrics } from '../upgrade/metrics.ts';
import { upgradePaths } from '../upgrade/paths.ts';
import type { JobParts } from './jobs.ts';

interface HttpParts {
  readonly server: Server;
  readonly responses: ResponseCache;
  /** Makes `/readyz` fail, and gives load balancers time to notice that. */
  readonly leave: () => Promise<void>;
  /** Stops listening, and waits for the requests under way. */
  readonly close: () => Promise<void>;
}

/** Creates the server, with its routes in the order in which a request meets them. */
export async function createHttp(parts: JobParts): Promise<HttpParts> {
  const { config, stateStore, background, metrics, shared, kinds, allKinds, mirrors, access, audit, counts } = parts;
  const { version, programDirectory } = parts.environment;
  addEarlierMetrics(metrics.registry);
  metrics.info.set({ version }, 1);
  const responses = new ResponseCache(parts.clients, parts.policy, audit, metrics, background);
  const { router: healthRoutes, leave } = health(stateStore, config, parts.isSealed, background, metrics);
  const adminRoutes = listAdminRoutes(parts);
  const discoverByName = (hostname: string) => shared.discover(parts.upstreams.get(hostname));

  const app = answerConditionally(express().disable('x-powered-by'));
  app.locals.doors = allKinds.flatMap(({ doors }) => doors);
  app.locals.transfers = parts.transfers;
  app.locals.audit = audit;
  app.locals.responses = responses;
  app.use(upgradePaths, healthRoutes, doctorProbe(parts.files, access, parts.addresses));
  app.use('/admin', access.identify, admin(withOpenApi(upgradeRoutes(adminRoutes, parts.jobs), version)));
  if (parts.signIn) app.use('/login', login(parts.signIn, parts.issued, `${config.publicUrl}`));
  app.use(clientRoutes({ ...shared, kinds, mirrors, access, defaultRegistry: config.upstreams.default }));
  app.use(webUi(config, version, programDirectory, access, discoverByName));
  app.use((req, _res) => {
    throw new LarderError('NOT_FOUND', `nothing is served at ${pathOf(req)}`, {
      hint: 'the network mirror serves /providers/HOSTNAME/NAMESPACE/TYPE/index.json; registries begin with /registry/HOSTNAME/v1/, git repositories with /git/HOSTNAME/, tools with /tools/github.com/',
    });
  });
  app.use(errorHandler(parts.logger, counts.failures));
  const { server, close } = await createServer(config, stateStore, parts.local, background, metrics, app);
  logRequests(server, parts.logger, parts.addresses);
  return { server, close, responses, leave };
}
