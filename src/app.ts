import { existsSync } from 'node:fs';
import { access as checkAccess, constants } from 'node:fs/promises';
import type { Server } from 'node:http';
import { join } from 'node:path';
import { bulkhead } from 'cockatiel';
import express from 'express';
import { Days } from './activity/days.ts';
import { Failures } from './activity/failures.ts';
import { TokenUses } from './activity/token-uses.ts';
import { Traffic } from './activity/traffic.ts';
import { Usage } from './activity/usage.ts';
import { admin } from './admin/admin.ts';
import { withOpenApi } from './admin/openapi.ts';
import { listAdminRoutes } from './admin/routes.ts';
import type { Background } from './background.ts';
import { ArtifactCache } from './cache/artifact-cache.ts';
import { MetadataCache } from './cache/metadata-cache.ts';
import { doctorProbe } from './doctor/probe.ts';
import type { Environment } from './environment.ts';
import { LarderError } from './errors.ts';
import { Access } from './http/access.ts';
import { AnswerCache } from './http/answer-cache.ts';
import { application } from './http/application.ts';
import { Audit } from './http/audit.ts';
import { ClientAddresses } from './http/client-address.ts';
import { answerConditionally } from './http/conditions.ts';
import { errorHandler } from './http/errors.ts';
import { health } from './http/health.ts';
import { login } from './http/login.ts';
import { createServer } from './http/server.ts';
import { Browse } from './inventory/browse.ts';
import { CatalogRows } from './inventory/catalog-rows.ts';
import { listDatedInventory, type Store } from './inventory/inventory.ts';
import { PINS_FILE, Retention, removeOld } from './inventory/retention.ts';
import { verify } from './inventory/verify.ts';
import { Jobs } from './jobs/jobs.ts';
import { Schedules } from './jobs/schedules.ts';
import { createKinds, KIND_CLASSES, listStandIns } from './kinds/index.ts';
import { type Kind, listStores, type SharedParts } from './kinds/kind.ts';
import { Mirrors } from './kinds/mirrors.ts';
import { createModulePages } from './kinds/modules/page/module-pages.ts';
import { createLogger, type Logger } from './logger.ts';
import { discoverCached } from './mirror/cached-discovery.ts';
import { FirstSeenRecords } from './mirror/first-seen.ts';
import { OuterBlocks } from './mirror/outer-blocks.ts';
import { Refresher } from './mirror/refresher.ts';
import { RegistryHosts } from './mirror/registry-hosts.ts';
import { UsedLists } from './mirror/used-lists.ts';
import { Views } from './mirror/view.ts';
import { Follower } from './needs/follow.ts';
import { recordNeeds } from './needs/record-needs.ts';
import { warm } from './needs/warm.ts';
import { type Base, createBase, upstreamDeadline } from './parts/base.ts';
import { ALLOWANCES_FILE, Allowances } from './policy/allowances.ts';
import { BLOCKS_FILE, Blocks } from './policy/blocks.ts';
import { createClient, OPERATOR } from './policy/client.ts';
import { addAdminToken, Clients } from './policy/clients.ts';
import { INHERITED_BLOCKS_FILE, InheritedBlocks, mirrorIdOf } from './policy/inherited-blocks.ts';
import { IssuedTokens } from './policy/issued-tokens.ts';
import { Issuers } from './policy/issuers.ts';
import { NAMESPACE_HISTORY_FILE } from './policy/namespace-history.ts';
import { Policy } from './policy/policy.ts';
import { hasCooldowns, readRules } from './policy/rules.ts';
import { Tickets } from './policy/tickets.ts';
import { protocols } from './protocols/protocols.ts';
import type { Config } from './settings/schema.ts';
import { Catalog } from './storage/catalog.ts';
import { Documents, inMemory } from './storage/documents.ts';
import { DiskFiles } from './storage/files.ts';
import { makeDirectory } from './storage/owner.ts';
import { ProvenFiles } from './storage/proven-files.ts';
import { SpareScratch } from './storage/spare-scratch.ts';
import type { StateStore } from './storage/state-store.ts';
import { listStoredFiles } from './storage/stored-files.ts';
import { upgradeRoutes } from './upgrade/api.ts';
import { storeGitMirrors } from './upgrade/git-mirrors.ts';
import { addEarlierMetrics } from './upgrade/metrics.ts';
import { upgradePaths } from './upgrade/paths.ts';
import { PrivatePackages } from './upgrade/private-packages.ts';
import { readLastUses } from './upgrade/store/last-use.ts';
import { upgradeStore } from './upgrade/store/upgrade.ts';
import type { ServiceId } from './upstream/discovery.ts';
import { Packer } from './upstream/module-packer.ts';
import type { Upstream } from './upstream/upstream.ts';

/** Stands for `Timing.listingMs` with a bucket. A bucket charges for listings, and the scans of the catalog suffice. */
const BUCKET_LISTING_MS = 600_000;

const CLEAN_EVERY_MS = 3_600_000;
const DESCRIBE_EVERY_MS = 300_000;

export interface App {
  readonly server: Server;
  readonly store: StateStore;
  readonly redis: Base['redis'];
  readonly background: Background;
  readonly jobs: Jobs;
  readonly schedules: Schedules;
  /** Begins to refresh lists, and to follow releases and the blocks of outer mirrors. A command that runs without a server does not. */
  refreshAhead(): void;
  /** The token in the store, when the configuration has none for operators. */
  readonly adminToken: Awaited<ReturnType<typeof addAdminToken>>;
  /** Finishes requests under way, then releases everything. */
  close(): Promise<void>;
}

/** Creates every part, from the storage up to the server. */
export async function createApp(config: Config, logger: Logger, environment: Environment): Promise<App> {
  const base = await createBase(config, logger, environment);
  try {
    return await createParts(base, logger, environment);
  } catch (error) {
    await base.close();
    throw error;
  }
}

async function createParts(base: Base, logger: Logger, environment: Environment): Promise<App> {
  const { version, timing } = environment;
  const { config, scratch, local, files, redis, sealState, isSealed, workers, upstreams, signIn } = base;
  const { background, store, requireData, metrics, client: upstreamClient } = base;
  await store.prove();
  await prepareScratch(scratch, join(config.data, 'state'), logger);
  const progress = createLogger({ ...config.log, level: 'info' }, environment.log); // commands show it, too
  await upgradeStore({ files, local, data: config.data, scratch, redis }, version, progress);
  const metadataDirectory = new DiskFiles(join(config.data, 'metadata'), scratch);
  const metadataFiles = config.s3.bucket ? metadataDirectory : new ProvenFiles(metadataDirectory, () => store.prove());
  const documents = new Documents(metadataFiles, redis, logger, metrics);
  const { discovery, absent: absentMs, keep: keepMs } = config.freshness;
  const deadlineMs = upstreamDeadline(config);
  const patienceMs = Math.min(timing.slowMs, deadlineMs);
  const cacheTiming = { deadlineMs, patienceMs, absentMs, keepMs, incompleteMs: timing.incompleteMs };
  const metadata = new MetadataCache(documents, cacheTiming, metrics);

  const pins = store.follow(PINS_FILE);
  const blocks = store.follow(BLOCKS_FILE);
  const passedBlocks = store.follow(INHERITED_BLOCKS_FILE);
  const namespaceHistory = store.follow(NAMESPACE_HISTORY_FILE);
  await store.start(background);
  // Nothing can be served without these four. Without the others, only what needs them is refused.
  for (const state of [sealState, blocks, passedBlocks, namespaceHistory]) if (!state.isKnown) await state.read();
  const rules = readRules(config, namespaceHistory);
  const allowances = new Allowances(rules, store.follow(ALLOWANCES_FILE));
  const inherited = new InheritedBlocks(passedBlocks, mirrorIdOf(store.storeId ?? '', config.data));
  const policy = new Policy(rules, new Blocks(config, rules, blocks, inherited), allowances);
  await policy.start(background);
  const outerBlocks = new OuterBlocks({
    config,
    upstreams,
    standIns: listStandIns(config, environment.variables),
    client: upstreamClient,
    inherited,
    isSealed,
    onChange: (host, changes) => {
      logger.info('the blocks of the outer mirror have changed', { host, ...changes });
      app.locals.audit.recordInherited(host, changes);
    },
  });
  const layouts = KIND_CLASSES.flatMap(({ layout, ownLayout }) => (ownLayout ? [layout, ownLayout] : layout));
  const catalog = new Catalog(
    files,
    layouts,
    config.s3.bucket ? BUCKET_LISTING_MS : timing.listingMs,
    metrics,
    await readLastUses(files),
  );
  await catalog.start(background);
  const firstSeen = new FirstSeenRecords(catalog, store);
  if (hasCooldowns(config)) firstSeen.start(background);
  const retention = new Retention(
    catalog,
    () => listStoredFiles(inventory.kinds),
    config.limits.disk,
    pins,
    isSealed,
    metrics,
    logger,
  );
  const spareScratch = new SpareScratch(requireData);
  const artifacts = new ArtifactCache({
    files,
    catalog,
    scratch,
    findSpareScratch: spareScratch.find,
    redis,
    add: retention.add,
    maxDownloads: config.limits.downloads,
    logger,
    metrics,
    timing,
  });
  addEarlierMetrics(metrics.registry);
  metrics.info.set({ version }, 1);
  metrics.storedLimit.set(config.limits.disk ?? 0);
  background.every('removing old answers', CLEAN_EVERY_MS, () => removeOld(metadataFiles, keepMs), 0);

  upstreamClient.health.start(background, logger);
  const unstored = new MetadataCache(inMemory(), cacheTiming, metrics);
  const discoverServices = async (upstream: Upstream, needed?: ServiceId) => {
    const services = await discoverCached(upstreamClient, upstream, { metadata, unstored, freshMs: discovery }, needed);
    outerBlocks.noteServices(upstream.hostname, services);
    return services;
  };

  const usedLists = new UsedLists(documents);
  const views = new Views(isSealed, metadata, new MetadataCache(documents, cacheTiming, metrics));
  const parts: SharedParts = {
    config,
    views,
    upstreams,
    ownNamespaces: rules.ownNamespaces,
    stateStore: store,
    upstreamClient,
    health: upstreamClient.health,
    registryHosts: new RegistryHosts(),
    discover: discoverServices,
    permissions: new MetadataCache(inMemory(), cacheTiming, metrics),
    createLocalCache: (own) => new MetadataCache(inMemory(), { ...cacheTiming, ...own }, metrics),
    artifacts,
    catalog,
    files,
    redis,
    scratch,
    requireData,
    requireRoom: (bytes) => retention.selectEvicted(bytes),
    firstSeen,
    usedLists,
    hashZip: (descriptor) => workers.run('hashZip', descriptor),
    parsers: { run: (name, input, { signal }) => workers.run(name, input, { signal }) } as SharedParts['parsers'],
    backgroundParsers: workers,
    packer: new Packer({
      scratch,
      findSpareScratch: spareScratch.find,
      limits: config.modules.limits,
      repack: (job, options) => workers.run('repack', job, options),
      logger,
      metrics,
    }),
    secrets: upstreamClient.network.secrets,
    freshness: config.freshness,
    policy,
    logger,
    metrics,
    timing,
  };
  const kinds = createKinds(parts);
  const allKinds: Kind[] = Object.values(kinds);
  const inventory: Store = { catalog, kinds: allKinds.flatMap(listStores) };
  await storeGitMirrors(kinds.repository.clones, logger);
  for (const kind of allKinds) kind.start?.(background);

  await base.cliCredentials?.read();
  const privatePackages = new PrivatePackages(
    parts,
    isSealed,
    Object.keys(config.upstreams.hosts).map((host) => upstreams.get(host)),
  );
  privatePackages.start(background);
  kinds.module.confirmPackage = (path) => privatePackages.confirm(path);
  const adminToken = await addAdminToken(config.access, store);
  const tokenUses = new TokenUses(files, logger);
  const issued = new IssuedTokens(store, (id) => tokenUses.add([id]));
  metrics.countExpiringTokens = async () => (await issued.listExpiring())?.length;
  const issuers = new Issuers(config.access.issuers, upstreamClient, store, logger);
  const clients = new Clients(config.access, issued, issuers);
  await Promise.all([issuers.start(background), clients.start(background)]);
  const tickets = new Tickets(config.access.links.lifetime, clients, store);
  await tickets.start();
  const access = new Access(config, clients, tickets);

  const mirrors = new Mirrors(kinds, views);
  const mirror = mirrors.for(OPERATOR);
  const { downloads } = config.limits;
  const forJobs = Math.min(config.warm.concurrency ?? Math.ceil(downloads / 2), Math.max(1, downloads - 1));
  const jobLimit = bulkhead(forJobs, Number.POSITIVE_INFINITY);
  const forStarter = (addresses?: readonly string[], name = 'the client') =>
    addresses ? createClient('', { name, roles: ['read'], addresses }) : OPERATOR;
  const jobs = new Jobs(
    files,
    logger,
    {
      warm: (needs, job, signal) => {
        const client = forStarter(job.startedBy?.addresses, job.startedBy?.name);
        const planning = { workers, config, client, mirror: mirrors.forJob(client), signal };
        return warm(needs, job, { ...planning, limit: jobLimit, metrics, timing });
      },
      verify: (_needs, progress, signal) => verify(progress, { files, catalog, kinds, signal }),
    },
    (request, signal, addresses) => recordNeeds(request, { workers, config, client: forStarter(addresses), signal }),
  );
  const schedules = new Schedules(files, jobs, isSealed, logger);

  const refresher = new Refresher({
    usedLists,
    documents,
    open: mirror.open,
    follower: new Follower(config.warm.follow, { open: mirror.open, jobs, documents, logger }),
    freshMs: config.freshness.versions,
    requestsPerSecond: config.limits.refreshesPerSecond,
    isSealed,
    logger,
    metrics,
  });
  const refreshAhead = (): void => {
    usedLists.start(background);
    refresher.start(background);
    outerBlocks.start(background);
    background.every('reading the descriptions of modules', DESCRIBE_EVERY_MS, () => browse.updateDescriptions());
  };

  const traffic = new Traffic(files, logger, metrics);
  const days = new Days(files, logger, metrics);
  const usage = new Usage(files, logger, days);
  const failures = new Failures(files, logger);
  const allCounts = [traffic, days, usage, failures, tokenUses];
  for (const counts of allCounts) counts.start(background);
  const pages = createModulePages({
    ...parts,
    modules: kinds.module,
    parse: (file, options) => workers.run('readDeclarations', file, { ...options, background: true }),
    summarize: (readme) => workers.run('summarize', readme, { background: true }),
  });
  const rows = new CatalogRows({ config, rules, policy, mirrors, own: kinds.module.own, usage, isSealed, timing });
  const browse = new Browse(mirrors, policy, (only) => listDatedInventory(inventory, pins.value, only), pages, rows);
  catalog.onPurge = () => {
    metadata.forgetAbsent();
    unstored.forgetAbsent();
    browse.updateDescriptions({ readsPackages: false }).catch(() => {}); // the next update forgets them too
  };

  const app = answerConditionally(express().disable('x-powered-by'));
  const addresses = new ClientAddresses(config.trustedProxies);
  app.locals.doors = allKinds.flatMap(({ doors }) => doors);
  app.locals.audit = new Audit(config.log.audit, logger, usage, addresses);
  jobs.onEnd = (job) => app.locals.audit.recordJob(job);
  app.locals.answers = new AnswerCache(clients, policy, app.locals.audit, metrics, background);
  const { router: healthRoutes, leave } = health(store, config, isSealed, background, metrics);
  app.use(upgradePaths, healthRoutes, doctorProbe(files, access, addresses));
  const adminRoutes = listAdminRoutes({
    base,
    kinds: allKinds,
    mirrors,
    inventory,
    pins,
    browse,
    jobs,
    traffic,
    days,
    usage,
    usedLists,
    failures,
    disputes: artifacts.disputes,
    issued,
    tokenUses,
    jobNames: issuers.jobNames,
    tickets,
    access,
    policy,
    allowances,
  });
  app.use('/admin', access.identify, admin(withOpenApi(upgradeRoutes(adminRoutes, jobs), version)));
  if (signIn) app.use('/login', login(signIn, issued, `${config.publicUrl}`));
  const defaultRegistry = config.upstreams.default;
  app.use(protocols({ ...parts, kinds, mirrors, access, defaultRegistry }));
  const discoverByName = (hostname: string) => discoverServices(upstreams.get(hostname));
  app.use(application(config, version, environment.programDirectory, access, discoverByName));
  app.use((req, _res) => {
    throw new LarderError('NOT_FOUND', `nothing is served at ${req.path}`, {
      hint: 'network mirrors begin with /providers/, registries with /registry/HOSTNAME/v1/, git repositories with /git/HOSTNAME/, tools with /tools/github.com/',
    });
  });
  app.use(errorHandler(logger, failures));

  const { server, close: closeServer } = await createServer(config, store, local, background, metrics, app);
  const close = async () => {
    schedules.close();
    await leave();
    jobs.close();
    await closeServer();
    await app.locals.audit.close();
    await Promise.all([artifacts.close(), pages.descriptions.close()]);
    app.locals.answers.count();
    await Promise.all(allCounts.map((counts) => counts.flush()));
    await Promise.all([catalog.close(), ...allKinds.map((kind) => kind.close?.())]);
    await usedLists.share();
    await documents.close();
    await base.close();
    await spareScratch.close();
  };
  return { server, store, redis, background, jobs, schedules, refreshAhead, adminToken, close };
}

/** @param state the data directory's `state/`. With it, the mirror starts on a full disk, and serves what it has. */
async function prepareScratch(scratch: string, state: string, logger: Logger): Promise<void> {
  try {
    await makeDirectory(scratch);
    await checkAccess(scratch, constants.W_OK);
  } catch (error) {
    if (!existsSync(state)) throw error;
    logger.error('the data directory cannot be written, so nothing new is stored', { error });
  }
}
