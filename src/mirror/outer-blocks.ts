import type { Background } from '../background.ts';
import { hasCode, LarderError } from '../errors.ts';
import { blockListSchema, renameHost } from '../policy/block-list.ts';
import type { BlockChanges, InheritedBlocks } from '../policy/inherited-blocks.ts';
import type { Config } from '../settings/schema.ts';
import type { Services } from '../upstream/discovery.ts';
import type { UpstreamClient } from '../upstream/http-client.ts';
import type { Upstream } from '../upstream/upstream.ts';
import type { Upstreams } from './upstreams.ts';

/** Blocks are asked for every `freshness.versions`, but within these two limits. */
const LONGEST_PAUSE_MS = 10_000;
const SHORTEST_PAUSE_MS = 1_000;
/** The pause after an upstream that has never sent a list of blocks has answered with something else. */
const NO_LARDER_MS = 600_000;
/** Each captures the root URL of a Larder, and the hostname that follows it. */
const LARDER_SERVICE = /^(.+)\/registry\/([^/.:]+[.:][^/]+)\/v1\/(?:providers|modules)\/?$/;
const LARDER_URL = /^(.+?)(?:\/registry\/([^/]+))?\/*$/;

interface Options {
  readonly config: Config;
  readonly upstreams: Upstreams;
  readonly standIns: readonly StandIn[];
  readonly client: UpstreamClient;
  readonly inherited: InheritedBlocks;
  readonly isSealed: () => boolean;
  readonly onChange: (host: string, changes: BlockChanges) => void;
}

/** A Larder that this one asks in place of a host. */
interface Outer {
  /** Its URL, without a slash at the end. */
  readonly root: string;
  /** The hostname under which it serves the content, if its URLs tell. That may be an earlier name of the host. */
  readonly name?: string | undefined;
  readonly upstream: Upstream;
}

/** A URL that the settings put in the place of a host that is not among `Upstreams`. */
export interface StandIn {
  readonly hostname: string;
  readonly url: string;
  /** Undefined when the URL is not that of a Larder. */
  readonly outer: Outer | undefined;
}

/**
 * Follows the blocks of the Larders that this one asks in place of a host. They are kept in the store, so they hold
 * while the outer mirror is unreachable. A block is lifted only when a list arrives that lacks it.
 */
export class OuterBlocks {
  /** The services that service discovery has led to, by registry. */
  private readonly discovered = new Map<string, Services>();
  /** Until when each host is not asked, by `performance.now()`. */
  private readonly quietUntil = new Map<string, number>();

  constructor(private readonly options: Options) {}

  start(background: Background): void {
    const { config, standIns } = this.options;
    const { freshness, upstreams, clis } = config;
    const pauseMs = Math.max(SHORTEST_PAUSE_MS, Math.min(LONGEST_PAUSE_MS, freshness.versions));
    const hosts = [...Object.keys({ ...clis, ...upstreams.hosts }), ...standIns.map(({ hostname }) => hostname)];
    for (const host of new Set(hosts))
      background.every(`reading the blocks of ${host} at the outer mirror`, pauseMs, () => this.follow(host), 0);
  }

  /** Learns whether a Larder answers for a registry, as it may by DNS or by `services`. */
  noteServices(host: string, services: Services): void {
    this.discovered.set(host, services);
  }

  /** Asks for the blocks of a host, if a Larder may be its upstream. @throws what the client throws, STORAGE */
  async follow(host: string): Promise<void> {
    for (const outer of this.listOuters(host)) await this.followAt(host, outer);
  }

  private async followAt(host: string, outer: Outer): Promise<void> {
    const { client, inherited, isSealed, onChange } = this.options;
    if (isSealed() || performance.now() < (this.quietUntil.get(host) ?? 0)) return;
    const known = inherited.listOfUpstream(host);
    const url = new URL(`${outer.root}/registry/${outer.name ?? host}/blocks`);
    const ask = async () => {
      const { data } = blockListSchema.safeParse((await client.getJson(outer.upstream, url)).json);
      if (data) return renameHost(data, outer.name ?? host, host);
      throw new LarderError('UPSTREAM_INVALID', `${url.host} does not answer with a list of blocks`);
    };
    const list = await ask().catch((error) => {
      // It is some other program, or a Larder before 0.4.
      const sendsNoLists = !known || (known.length === 0 && hasCode(error, 'NOT_FOUND'));
      if (!sendsNoLists) throw error;
      if (!hasCode(error, 'UPSTREAM_UNREACHABLE', 'SEALED'))
        this.quietUntil.set(host, performance.now() + NO_LARDER_MS);
    });
    if (!list) return;
    const changes = await inherited.takeFromUpstream(host, list);
    if (changes.added.length + changes.lifted.length > 0) onChange(host, changes);
  }

  /** Kinds that share a host may have different tokens, and the outer mirror tells each token other blocks. */
  private listOuters(host: string): Outer[] {
    const { upstreams, standIns } = this.options;
    const upstream = upstreams.has(host) ? upstreams.get(host) : undefined;
    const services = this.discovered.get(host) ?? upstream?.services;
    const base = services?.['providers.v1'] ?? services?.['modules.v1'] ?? '';
    const [, root, name] = LARDER_SERVICE.exec(`${base}`) ?? LARDER_URL.exec(upstream?.url ?? '') ?? [];
    // With credentials.forward the mirror has no token of its own to ask with.
    if (upstream && root && !upstream.forwardsToken) return [{ root, name, upstream }];
    return standIns.flatMap(({ hostname, outer }) => (hostname === host && outer ? [outer] : []));
  }
}
