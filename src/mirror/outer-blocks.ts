import type { Background } from '../common/background.ts';
import { hasCode, LarderError } from '../common/errors.ts';
import { blockListSchema, renameHost } from '../policy/rules/block-list.ts';
import type { BlockChanges, InheritedBlocks } from '../policy/rules/inherited-blocks.ts';
import type { Config } from '../settings/schema.ts';
import type { UpstreamClient } from '../upstream/http-client.ts';
import type { Services } from '../upstream/registry/discovery.ts';
import type { Upstream } from '../upstream/upstream.ts';
import type { Upstreams } from './upstreams.ts';

/** Blocks are polled every `freshness.versions`, but within these two limits. */
const MAX_POLL_MS = 10_000;
const MIN_POLL_MS = 1_000;
/** How long polling stops after an upstream has turned out not to serve lists of blocks. */
const NO_LARDER_MS = 600_000;
/** Each captures the root URL of a Larder, and the hostname that follows it. */
const LARDER_SERVICE = /^(.+)\/registry\/([^/.:]+[.:][^/]+)\/v1\/(?:providers|modules)\/?$/;
const LARDER_URL = /^(.+?)(?:\/registry\/([^/]+))?\/*$/;

interface Options {
  readonly config: Config;
  readonly upstreams: Upstreams;
  readonly replacementUrls: readonly ReplacementUrl[];
  readonly upstreamClient: UpstreamClient;
  readonly inherited: InheritedBlocks;
  readonly isSealed: () => boolean;
  readonly onChange: (host: string, changes: BlockChanges) => void;
}

/** An outer mirror: another Larder that this one fetches from instead of the original host. */
interface Outer {
  /** Its URL, without a slash at the end. */
  readonly root: string;
  /** The hostname under which it serves the content, if its URLs show that. It may be an earlier name of the host. */
  readonly name?: string | undefined;
  readonly upstream: Upstream;
}

/** A replacement URL: the settings send a host's requests there instead. Only for hosts that are not in `Upstreams`. */
export interface ReplacementUrl {
  readonly hostname: string;
  readonly url: string;
  /** Undefined when the URL is not that of a Larder. */
  readonly outer: Outer | undefined;
}

/**
 * Polls the blocks of outer mirrors, so that this mirror enforces them too. They are stored, so they still apply while
 * the outer mirror is unreachable. A block is lifted only when a list without it arrives.
 */
export class OuterBlocks {
  /** The results of service discovery, by the hostname of the registry. */
  private readonly discovered = new Map<string, Services>();
  /** When polling may resume for each host, by `performance.now()`. */
  private readonly skippedUntil = new Map<string, number>();

  constructor(private readonly options: Options) {}

  start(background: Background): void {
    const { config, replacementUrls } = this.options;
    const { freshness, upstreams, clis } = config;
    const pollMs = Math.max(MIN_POLL_MS, Math.min(MAX_POLL_MS, freshness.versions));
    const hosts = [...Object.keys({ ...clis, ...upstreams.hosts }), ...replacementUrls.map(({ hostname }) => hostname)];
    for (const host of new Set(hosts))
      background.every(`reading the blocks of ${host} at the outer mirror`, pollMs, () => this.follow(host), 0);
  }

  /** Remembers a registry's service URLs. They reveal an outer mirror that is reached through DNS or `services`. */
  noteServices(host: string, services: Services): void {
    this.discovered.set(host, services);
  }

  /** Fetches the blocks of a host, if its upstream may be a Larder. @throws what `UpstreamClient` throws, STORAGE */
  async follow(host: string): Promise<void> {
    for (const outer of this.listOuters(host)) await this.followAt(host, outer);
  }

  private async followAt(host: string, outer: Outer): Promise<void> {
    const { upstreamClient, inherited, isSealed, onChange } = this.options;
    if (isSealed() || performance.now() < (this.skippedUntil.get(host) ?? 0)) return;
    const known = inherited.listOfUpstream(host);
    const url = new URL(`${outer.root}/registry/${outer.name ?? host}/blocks`);
    const fetchBlocks = async () => {
      const { data } = blockListSchema.safeParse((await upstreamClient.getJson(outer.upstream, url)).json);
      if (data) return renameHost(data, outer.name ?? host, host);
      throw new LarderError('UPSTREAM_INVALID', `${url.host} does not answer with a list of blocks`);
    };
    const list = await fetchBlocks().catch((error) => {
      // An upstream that has never sent a list is probably another program, or a Larder before 0.4.
      const sendsNoLists = !known || (known.length === 0 && hasCode(error, 'NOT_FOUND'));
      if (!sendsNoLists) throw error;
      if (!hasCode(error, 'UPSTREAM_UNREACHABLE', 'SEALED'))
        this.skippedUntil.set(host, performance.now() + NO_LARDER_MS);
    });
    if (!list) return;
    const changes = await inherited.takeFromUpstream(host, list);
    if (changes.added.length + changes.lifted.length > 0) onChange(host, changes);
  }

  /**
   * Returns the outer mirrors of a host. There may be one for each kind, because kinds may use different tokens, and
   * the blocks that an outer mirror lists depend on the token.
   */
  private listOuters(host: string): Outer[] {
    const { upstreams, replacementUrls } = this.options;
    const upstream = upstreams.has(host) ? upstreams.get(host) : undefined;
    const services = this.discovered.get(host) ?? upstream?.services;
    const base = services?.['providers.v1'] ?? services?.['modules.v1'] ?? '';
    const [, root, name] = LARDER_SERVICE.exec(`${base}`) ?? LARDER_URL.exec(upstream?.url ?? '') ?? [];
    // With `credentials.forward`, the mirror has no token of its own for this request.
    if (upstream && root && !upstream.forwardsToken) return [{ root, name, upstream }];
    return replacementUrls.flatMap(({ hostname, outer }) => (hostname === host && outer ? [outer] : []));
  }
}
