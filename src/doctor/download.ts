/** Follows real downloads for `doctor`. It uses the same origins as the server, but none of its caches. */
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { Module, Provider } from '../address/address.ts';
import { Pattern } from '../address/pattern.ts';
import { newestRelease, type Version } from '../address/version.ts';
import { explain, hasCode, LarderError, unlessThrown } from '../common/errors.ts';
import type { DoctorParts } from '../kinds/kind.ts';
import { nameOf } from '../kinds/modules/fetch-source.ts';
import { ModuleAtRegistry } from '../kinds/modules/origin.ts';
import { ProviderAtRegistry } from '../kinds/providers/origin.ts';
import { createScratch } from '../kinds/repositories/host-checks.ts';
import { RegistryHosts } from '../mirror/registry-hosts.ts';
import type { RegistryParts } from '../mirror/registry-origin.ts';
import { BLOCKS_FILE } from '../policy/rules/blocks.ts';
import { KIND_RULES } from '../policy/rules/kind-rules.ts';
import { type Rules, readRules } from '../policy/rules/rules.ts';
import { isPublicRegistry } from '../terraform/sources.ts';
import { findFormat } from '../upstream/archives/unpack.ts';
import type { Outcome } from '../upstream/doctor/examination.ts';
import type { Services } from '../upstream/registry/discovery.ts';
import type { ListedVersion } from '../upstream/registry/version-list.ts';
import type { Upstream } from '../upstream/upstream.ts';
import { DownloadHosts } from './download-hosts.ts';

/** Both public registries have these providers, and each archive has a few megabytes. */
const SMALL_PROVIDERS = ['hashicorp/null', 'hashicorp/random', 'hashicorp/local', 'hashicorp/time'];
const USUAL_PLATFORM = 'linux_amd64';
const ZIP_START = 'PK';
const DOWNLOAD_MS = 120_000;

/** The downloads of one run of `doctor`. */
export class Downloads {
  readonly hosts = new DownloadHosts();
  private readonly rules: Rules;

  constructor(private readonly parts: DoctorParts) {
    this.rules = readRules(parts.config);
  }

  /** Follows the download of a small provider that the rules allow, if the registry is known to have one. */
  async followSample(upstream: Upstream, services: Services): Outcome {
    const { hostname } = upstream;
    const advice = `name a provider or module, as in larder doctor ${hostname}/acme/widget`;
    if (!isPublicRegistry(hostname) || !services['providers.v1']) return { notChecked: advice };
    const included = KIND_RULES.provider.listMirrored(this.rules, hostname).map(({ parts }) => parts.slice(1));
    const candidates = [...SMALL_PROVIDERS.map((path) => path.split('/')), ...included].flatMap(
      ([namespace = '', ...type]) => unlessThrown(() => Provider.parse(hostname, namespace, type.join('/'))) ?? [],
    );
    const isAllowed = await this.readAllowed();
    const sample = candidates.find((provider) => isAllowed(provider));
    if (!sample) return { notChecked: `the rules allow none of the small providers that doctor knows; ${advice}` };
    return this.follow(upstream, services, sample, advice);
  }

  /**
   * Follows the download of the newest version that the rules allow.
   * @param advice for an address that the operator has not named: what to do if the upstream does not offer it
   */
  async follow(upstream: Upstream, services: Services, address: Provider | Module, advice?: string): Outcome {
    if (upstream.forwardsToken) return { notChecked: 'clients send their own tokens, so run init to test it' };
    const isAllowed = await this.readAllowed();
    if (!isAllowed(address)) return { notChecked: `the rules do not allow ${address}` };
    return this.withRegistry(services, async (registry) => {
      const origin =
        address instanceof Module
          ? new ModuleAtRegistry({ ...registry, config: this.parts.config }, upstream, address)
          : new ProviderAtRegistry(registry, upstream, address);
      let versions: readonly ListedVersion[];
      try {
        ({ versions } = await origin.versions(undefined));
      } catch (error) {
        if (advice && isNotOffered(upstream, error)) return { notChecked: `${explain(error)}; ${advice}` };
        throw error;
      }
      const newest = newestRelease(versions.map(({ version }) => version).filter((one) => isAllowed(address, one)));
      const listed = versions.find(({ version }) => version === newest);
      if (!listed) return { notChecked: `${address} has no version that the rules allow` };
      const name = `${address.path} ${listed.version}`;
      return withDeadline(name, (signal) =>
        origin instanceof ModuleAtRegistry
          ? followModule(this.parts, origin, { name, listed, signal })
          : followProvider(origin, { name, listed, signal }),
      );
    });
  }

  /** Runs a check with a client of its own, so that the hosts of its requests can be told from those of other checks. */
  private withRegistry(services: Services, check: (registry: RegistryParts) => Outcome): Outcome {
    return this.hosts.watch(async (observer) => {
      const upstreamClient = this.parts.upstreamClient.clone({
        observer,
        documentMs: this.parts.upstreamClient.timing.documentMs,
      });
      try {
        return await check({ upstreamClient, registryHosts: new RegistryHosts(), discover: async () => services });
      } catch (error) {
        if (error instanceof LarderError && error.answer?.meaning === 'sealed') return { notChecked: error.message };
        throw error;
      } finally {
        await upstreamClient.close();
      }
    });
  }

  /** Returns a test of `include`, `exclude` and blocks. A cooldown does not count, because no client gets the download. */
  private async readAllowed(): Promise<(address: Provider | Module, version?: Version) => boolean> {
    const { config, stateStore } = this.parts;
    const state = stateStore.follow(BLOCKS_FILE);
    await state.read().catch(() => {}); // the check "state" reports this error
    const blocks = [...config.policy.block, ...(state.isKnown ? state.value : [])];
    const patterns = blocks.flatMap(({ pattern }) => unlessThrown(() => new Pattern(pattern)) ?? []);
    return (address, version) => {
      const kind = address instanceof Module ? 'module' : 'provider';
      const subject = { kind, address: `${address}`, version } as const;
      return !KIND_RULES[kind].notMirrored(this.rules, subject) && !patterns.some((block) => block.covers(subject));
    };
  }
}

interface Download {
  /** The path and the version, for messages. */
  readonly name: string;
  readonly listed: ListedVersion;
  readonly signal: AbortSignal;
}

/** Whether the error says that the upstream lacks an address, or that it is another mirror whose rules refuse it. */
function isNotOffered({ url, services }: Upstream, error: unknown): boolean {
  return hasCode(error, 'NOT_FOUND', 'BLOCKED') || (Boolean(url || services) && hasCode(error, 'UPSTREAM_REFUSED'));
}

async function withDeadline(name: string, download: (signal: AbortSignal) => Outcome): Outcome {
  const signal = AbortSignal.timeout(DOWNLOAD_MS);
  return download(signal).catch((error) => {
    if (!signal.aborted) throw error;
    throw new LarderError('UPSTREAM_UNREACHABLE', `${name} has not arrived after ${DOWNLOAD_MS / 1_000} s`, {
      hint: 'check your firewall; if a proxy scans downloads for longer, test with larder warm',
    });
  });
}

/** Verifies the checksums of a release, and reads the first bytes of one archive. */
async function followProvider(origin: ProviderAtRegistry, { name, listed, signal }: Download): Outcome {
  const { packages, signingKeys } = await origin.release(listed);
  const [platform = USUAL_PLATFORM] = packages[USUAL_PLATFORM] ? [] : Object.keys(packages);
  const { body } = await origin.openArchive(listed, platform, { offset: 0, signal, waitMs: DOWNLOAD_MS });
  let start = '';
  for await (const chunk of body) {
    start += String.fromCharCode(...chunk.subarray(0, ZIP_START.length));
    if (start.length >= ZIP_START.length) break;
  }
  if (!start.startsWith(ZIP_START)) throw noArchive(name);
  const isVerified = origin.upstream.signatures !== 'ignore' && signingKeys.gpg_public_keys.length > 0;
  const checksums = isVerified ? 'the signature of its checksums is valid' : 'no signature was checked';
  return `${name}: ${checksums}, and the first bytes of its archive have arrived`;
}

/** Fetches all files of a module, because only they name the hosts of its git submodules and large files. */
async function followModule(parts: DoctorParts, origin: ModuleAtRegistry, { name, listed, signal }: Download): Outcome {
  const location = await origin.location(listed);
  if (!('source' in location))
    return { notChecked: `${name} is at s3, gcs, hg or oci, where clients fetch it themselves` };
  const scratch = await createScratch(parts);
  try {
    await origin.fetchFiles(location, { scratch, limits: parts.config.modules.limits, signal }, listed.version);
    const isFromGit = 'git' in location.source || existsSync(join(scratch, 'files'));
    if (!isFromGit && !(await findFormat(join(scratch, 'archive')))) throw noArchive(name);
  } finally {
    await rm(scratch, { recursive: true, force: true, maxRetries: 3 });
  }
  return `${name}: its files have arrived from ${nameOf(location.source, parts.upstreamClient.network.secrets)}`;
}

function noArchive(name: string): LarderError {
  return new LarderError('UPSTREAM_INVALID', `the download of ${name} is not an archive`, {
    hint: 'check that no proxy or firewall sends a page in its place',
  });
}
