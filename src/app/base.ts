import { join } from 'node:path';
import { Background } from '../common/background.ts';
import type { Environment } from '../common/environment.ts';
import type { Logger } from '../common/logger.ts';
import { Metrics } from '../common/metrics.ts';
import type { Dependencies } from '../doctor/doctor.ts';
import { AUTHORITY_FILE, readCertificate } from '../http/certificates.ts';
import { PINS_FILE } from '../inventory/retention.ts';
import { listReplacementUrls } from '../kinds/index.ts';
import type { SharedParts } from '../kinds/kind.ts';
import { Upstreams } from '../mirror/upstreams.ts';
import { ADDED_ROLES_FILE, PUBLISHERS_FILE } from '../policy/identity/added-roles.ts';
import { ADMIN_TOKEN_FILE } from '../policy/identity/clients.ts';
import { TOKENS_FILE } from '../policy/identity/issued-tokens.ts';
import { keysFileOf } from '../policy/identity/issuer-keys.ts';
import { JOB_NAMES_FILE } from '../policy/identity/job-names.ts';
import { JOB_TOKEN_KEY_FILE } from '../policy/identity/job-tokens.ts';
import { SignIn } from '../policy/identity/sign-in.ts';
import { TICKET_KEY_FILE, TICKET_KEYS_FILE } from '../policy/identity/tickets.ts';
import { ALLOWANCES_FILE } from '../policy/rules/allowances.ts';
import { BLOCKS_FILE } from '../policy/rules/blocks.ts';
import { INHERITED_BLOCKS_FILE } from '../policy/rules/inherited-blocks.ts';
import { NAMESPACE_HISTORY_FILE } from '../policy/rules/namespace-history.ts';
import { SEAL_FILE, Seal } from '../policy/rules/seal.ts';
import type { Config } from '../settings/schema.ts';
import { DiskFiles, type Files } from '../storage/files.ts';
import { ProvenFiles } from '../storage/proven-files.ts';
import type { StateFile } from '../storage/state.ts';
import { StateStore } from '../storage/state-store.ts';
import { witnessOf } from '../storage/witness.ts';
import { CliCredentials } from '../upstream/credentials/cli-credentials.ts';
import { SharedPauses } from '../upstream/health/shared-pauses.ts';
import { UpstreamClient } from '../upstream/http-client.ts';
import { createLibraryAgents } from '../upstream/network/library-agents.ts';
import { Network } from '../upstream/network/network.ts';
import { findSecretPaths } from '../upstream/network/secret-paths.ts';
import { Workers } from '../workers.ts';

/** How much of `limits.metadataDeadline` an upstream gets. */
const UPSTREAM_SHARE = 7 / 8;

/** The parts that reach outside. Creating them needs nothing to work, so `doctor` can use them without a server. */
export interface Base extends Dependencies, Pick<SharedParts, 'timing' | 'logger' | 'metrics' | 'scratch'> {
  readonly environment: Environment;
  readonly background: Background;
  /** The data directory, also beside a bucket. */
  readonly local: Files;
  /** Rejects while the data directory should be the store and is not. Nothing may be written to it then. */
  readonly requireData: () => Promise<void>;
  readonly seal: Seal;
  readonly workers: Workers;
  readonly cliCredentials: CliCredentials | undefined;
  close(): Promise<void>;
}

export async function createBase(config: Config, logger: Logger, environment: Environment): Promise<Base> {
  const { version, variables, timing } = environment;
  const metrics = new Metrics();
  const network = new Network(variables, findSecretPaths(config, listReplacementUrls(config, variables)), logger);
  const { s3, tls, access } = config;
  const { cliConfig, hosts } = config.upstreams;
  const background = new Background(logger, timing);
  const scratch = join(config.data, 'partial');
  const disk = new DiskFiles(config.data, scratch);
  // These two are loaded only where they are used, because their packages are large.
  const unproven = s3.bucket
    ? new (await import('../storage/cached-bucket.ts')).CachedBucket(
        s3.bucket,
        { ...s3, createAgents: (...options) => createLibraryAgents(network, ...options) },
        join(config.data, 'cache'),
        scratch,
        logger,
        metrics,
      )
    : disk;
  const redis = config.redis.url
    ? new (await import('../storage/redis.ts')).Redis(
        { ...config.redis, tlsOptions: () => network.tlsOptions() },
        logger,
        metrics,
      )
    : undefined;
  const witness = witnessOf(config, variables, logger);
  const stateStore = new StateStore(unproven, witness, logger, metrics, config.storeId ?? undefined);
  // A bucket charges for each request, so there the proof of the last poll counts.
  const files = new ProvenFiles(unproven, s3.bucket ? () => stateStore.requireLastProof() : () => stateStore.prove());
  for (const file of listStateFiles(config)) stateStore.follow(file);
  const seal = new Seal(stateStore.follow(SEAL_FILE), config.sealed);
  const { isSealed } = seal;

  const upstreamClient = new UpstreamClient({
    userAgent: `Larder/${version}`,
    timeoutMs: upstreamDeadline(config),
    documentMs: timing.documentMs,
    stallMs: Math.ceil(config.limits.downloadStall),
    downloads: config.limits.downloads,
    isSealed,
    github: config.github,
    sharedPauses: new SharedPauses(
      { files, redis, storeMs: s3.bucket ? timing.statePollMs : 0, logger },
      timing.sharedPausesMs,
    ),
    network,
    metrics,
    timing,
  });
  const workers = new Workers(join(environment.programDirectory, 'worker.js'), metrics, environment.createThreads);
  const cliCredentials = cliConfig
    ? new CliCredentials(cliConfig, (file) => workers.run('hclToJson', file), variables, logger)
    : undefined;
  // A publisher that is listed as a registry too keeps its key. Without one, its releases would pass unsigned.
  const publishers = Object.entries(config.clis).map(([hostname, own]) => [
    hostname,
    own && { ...own, ...hosts[hostname] },
  ]);
  const upstreams = new Upstreams({ ...hosts, ...Object.fromEntries(publishers) }, async (hostname) =>
    hostname in hosts && !isSealed() ? cliCredentials?.findToken(hostname) : undefined,
  );
  return {
    config,
    environment,
    timing,
    logger,
    metrics,
    background,
    scratch,
    local: s3.bucket ? disk : files,
    requireData: async () => (s3.bucket ? undefined : files.requireStore()),
    files,
    redis,
    stateStore,
    seal,
    isSealed,
    upstreamClient,
    workers,
    cliCredentials,
    upstreams,
    signIn: access.login && new SignIn(access.login, `${config.publicUrl}/login/callback`, upstreamClient, logger),
    readCertificate: async () => (tls.mode === 'files' ? (await readCertificate(tls)).cert : undefined),
    async close() {
      await background.close();
      await upstreamClient.close();
      network.via.close();
      await workers.close();
      redis?.close();
      if ('close' in unproven) unproven.close();
    },
  };
}

/** Lists the files that `doctor` checks, also without a server. */
function listStateFiles({ access, tls }: Config): StateFile<unknown>[] {
  return [
    ...[SEAL_FILE, BLOCKS_FILE, INHERITED_BLOCKS_FILE, NAMESPACE_HISTORY_FILE, ALLOWANCES_FILE, PINS_FILE, TOKENS_FILE],
    ...[ADDED_ROLES_FILE, ADMIN_TOKEN_FILE, JOB_NAMES_FILE, JOB_TOKEN_KEY_FILE, TICKET_KEY_FILE, TICKET_KEYS_FILE],
    PUBLISHERS_FILE,
    ...(tls.mode === 'selfsigned' ? [AUTHORITY_FILE] : []),
    ...access.issuers.filter(({ keysFile }) => !keysFile).map(keysFileOf),
  ];
}

/** Returns how long a client waits for a document of an upstream, in milliseconds. */
export function upstreamDeadline({ limits }: Config): number {
  return Math.ceil(limits.metadataDeadline * UPSTREAM_SHARE);
}
