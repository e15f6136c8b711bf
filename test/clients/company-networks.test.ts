/** In each of these networks, the real `tofu` installs through Larder what it installs directly. All waits are real. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { beforeAll, expect, inject, vi } from 'vitest';
import { GitRepositories } from '../support/git-host.ts';
import { BuiltLarder, LARDER_ADMIN_TOKEN, MAIN } from '../support/larder.ts';
import { readRequiredHosts, startAllowList, usePublicFileHosts } from '../support/public-hosts.ts';
import { type Registry, startRegistry } from '../support/registry.ts';
import { atEnd, freePort, start, testWith } from '../support/resources.ts';
import { everyOtherLate, scanFor, startNarrowLink, startSilentFirstNameserver } from '../support/slow-networks.ts';
import { init } from '../support/terraform.ts';

const test = testWith('tofu');

interface Network {
  /** The egress proxy of Larder, and of a direct `init`. */
  readonly proxy?: string;
  /** Returns the command that runs a program in this network. */
  readonly wrap?: (program: string) => string;
  /** Whether a module is installed from git too. That is costly, so only the networks that are hardest for git have it. */
  readonly hasModule?: boolean;
  readonly checkAtEnd?: () => void;
}

/** Each row sets up its network. It resolves to undefined if this machine cannot. */
const NETWORKS: Record<string, (registry: Registry) => Promise<Network | undefined>> = {
  'a latency of 5 s': async (registry) => {
    registry.latencyMs = 5_000;
    return { hasModule: true };
  },
  'a scanning proxy': async (registry) => {
    usePublicFileHosts(registry);
    registry.on(/_1\.0\.0_.*\.zip/, scanFor(45_000));
    return {};
  },
  'a silent first nameserver': async (registry) => {
    const wrap = await startSilentFirstNameserver();
    return wrap && { wrap, hasModule: true, proxy: registry.proxy.replace('127.0.0.1', 'proxy.corp.test') };
  },
  'a latency of 2 s': async (registry) => {
    registry.latencyMs = 2_000;
    return {};
  },
  'a narrow link': async (registry) => {
    usePublicFileHosts(registry);
    return { proxy: await startNarrowLink(registry, 64_000) };
  },
  'single late responses': async (registry) => {
    registry.on(/(?:\/versions|\.sig|\.zip)$/, everyOtherLate(3_500));
    return {};
  },
  "an allow list with exactly the manual's required hosts": async (registry) => {
    usePublicFileHosts(registry);
    const { url, asked } = await startAllowList(registry, readRequiredHosts());
    return { proxy: url, hasModule: true, checkAtEnd: () => expect(asked).toEqual(new Set(readRequiredHosts())) };
  },
};

/** Each way to install has a provider of its own, so that each begins with a cold cache. */
const PROVIDERS = {
  direct: 'registry.opentofu.org/acme/direct',
  mirror: 'registry.opentofu.org/acme/mirror',
  host: 'registry.opentofu.org/acme/host',
  warm: 'registry.terraform.io/hashicorp/warm',
};
const MODULE = 'registry.opentofu.org/acme/net/aws';
const PLATFORM = `${process.platform}_${process.arch === 'x64' ? 'amd64' : process.arch}`;
const PATIENCE = { timeout: 120_000, interval: 1_000 };
const NEXT_TRY_MS = 5_000;
const NEXT_ROW_MS = 6_000;

const repositories = new GitRepositories();
atEnd(() => repositories.remove());
repositories.commit('acme/net.git', { 'main.tf': '' }, 'v1');

type Door = 'direct' | 'mirror' | 'host';

/** One row: a network, with a Larder and its clients in it. */
class Site {
  private readonly env: Record<string, string>;
  private readonly larder: BuiltLarder;
  /** The URLs of the cold responses that did not fit into the CLI's 10 s. */
  readonly tooLate = new Set<string>();
  readLog = (): string => '';

  constructor(
    private readonly registry: Registry,
    private readonly network: Network,
    port: number,
  ) {
    this.env = { HTTPS_PROXY: network.proxy ?? registry.proxy, GIT_SSL_CAINFO: join(inject('identity'), 'ca.pem') };
    // Lists expire at once, so that a cached `init` meets the network too.
    const config = { freshness: { versions: '1s' }, limits: { refreshesPerSecond: 0 } };
    this.larder = new BuiltLarder(port, { registry, config });
    for (const provider of Object.values(PROVIDERS)) this.publish(provider, ['0.9.0', '1.0.0', '2.0.0']);
    registry.module(MODULE, { '1.0.0': 'git::https://github.com/acme/net.git?ref=v1' });
    registry.on(' github.com/acme/', repositories.serve);
  }

  async start(): Promise<void> {
    const { larder } = this;
    const env = { ...this.env, PATH: process.env['PATH'], HOME: join(larder.data, '..'), LARDER_ADMIN_TOKEN };
    this.readLog = start(this.wrap(process.execPath), [MAIN, 'serve', '--config', larder.configFile], { env }).output;
    await vi.waitFor(() => larder.get('/healthz'), PATIENCE);
  }

  /** Installs in all ways at the same time. Returns the versions that each has installed, or its errors. */
  async installAll() {
    const [direct, mirror, host, warm, module] = await Promise.all([
      this.install('direct', PROVIDERS.direct),
      this.installThrough('mirror'),
      this.installThrough('host'),
      this.warmAndInstall(),
      this.network.hasModule &&
        Promise.all([this.install('direct', MODULE), this.installColdAndCached('host', MODULE)]),
    ]);
    return { direct, mirror, host, warm, module };
  }

  private async installThrough(door: 'mirror' | 'host') {
    const provider = PROVIDERS[door];
    const installed = await this.installColdAndCached(door, provider);
    const downloads = this.countDownloads(provider);
    this.publish(provider, ['0.9.0', '1.0.0', '1.1.0', '2.0.0']);
    // While the registry is late, Larder serves the list that it has. Once it has the new one, it must hide nothing.
    const readList = async (): Promise<string> =>
      `${(await this.larder.get(`/providers/${provider}/index.json`)).body}`;
    await vi.waitUntil(async () => (await readList()).includes('1.1.0'), PATIENCE).catch(() => {}); // init then shows it
    return { ...installed, downloads, afterRelease: await this.installCold(door, provider) };
  }

  private async warmAndInstall() {
    const provider = PROVIDERS.warm;
    const { job } = await this.larder.admin('POST', '/warm', {
      providers: [`${provider} ~> 1.0`],
      platforms: [PLATFORM],
    });
    const readJob = () => this.larder.admin('GET', `/jobs/${job}`);
    await vi.waitUntil(async () => (await readJob()).state !== 'running', PATIENCE);
    const warmed = this.countDownloads(provider);
    const [mirror, host] = [await this.install('mirror', provider), await this.install('host', provider)];
    return { mirror, host, laterDownloads: this.countDownloads(provider) - warmed };
  }

  private async installColdAndCached(door: Door, address: string) {
    return { cold: await this.installCold(door, address), cached: await this.install(door, address) };
  }

  /**
   * Tries again after a cold response that was too late, but only once for each response. On an idle machine only the
   * latency of 5 s needs this. All rows allow it, because a busy machine adds its own seconds.
   */
  private async installCold(door: Door, address: string): Promise<string> {
    const result = await this.install(door, address);
    const isLate = /takes\s+too\s+long|is\s+overloaded|Client\.Timeout/.test(result);
    const url = result.match(/https:\/\/localhost[^\s"]+/g)?.at(-1);
    if (!isLate || !url || this.tooLate.has(url)) return result;
    this.tooLate.add(url);
    await delay(NEXT_TRY_MS);
    return this.installCold(door, address);
  }

  /** Runs `init` for `~> 1.0` in a new directory. Returns the installed version, or the output after a failure. */
  private async install(door: Door, address: string): Promise<string> {
    const { registry, larder } = this;
    const env = { ...this.env, TF_REGISTRY_DISCOVERY_RETRY: '3' }; // for a busy machine; each attempt still has 10 s
    const from = door === 'direct' ? { door, registry, env } : { door, larder };
    const needs = { [address === MODULE ? 'modules' : 'providers']: [`${address} ~> 1.0`] };
    const options = { ...from, ...needs, cli: this.wrap('tofu'), timeoutMs: 120_000 };
    const { exitCode, output, lock, directory } = await init(options);
    if (exitCode !== 0) return output;
    const record = address === MODULE ? readFileSync(join(directory, '.terraform/modules/modules.json'), 'utf8') : lock;
    return /(?:version += |"Version":)"(.+?)"/.exec(record)?.[1] ?? record;
  }

  private publish(provider: string, versions: string[]): void {
    this.registry.provider(provider, { versions, platforms: [PLATFORM], size: 300_000 });
  }

  private countDownloads(provider: string): number {
    const { requests } = this.registry;
    return requests.filter(({ path, status }) => path.includes(provider) && path.includes('.zip') && status !== 302)
      .length;
  }

  private wrap(program: string): string {
    return this.network.wrap?.(program) ?? program;
  }
}

const rows = new Map<string, { site: Site; network: Network; result: ReturnType<Site['installAll']> }>();

// The rows mostly wait, so they run at the same time. They do so here, because `atEnd` cannot tell concurrent tests apart.
// They start one after the other, the longest first, so that they do not all need the processor at once.
beforeAll(async () => {
  for (const [name, setUp] of Object.entries(NETWORKS)) {
    const registry = await startRegistry();
    const network = await setUp(registry);
    if (!network) continue;
    const site = new Site(registry, network, await freePort());
    await Promise.all([site.start(), rows.size > 0 && delay(NEXT_ROW_MS)]);
    const result = site.installAll();
    result.catch(() => {}); // the row's test reports it
    rows.set(name, { site, network, result });
  }
  await Promise.allSettled(Array.from(rows.values(), ({ result }) => result));
}, 400_000);

test.for(Object.keys(NETWORKS))(
  'with %s, init installs the same versions through Larder',
  async (name, { skip, annotate }) => {
    const row = rows.get(name);
    if (!row) return skip('this user may not create namespaces or listen on port 53');
    for (const url of row.site.tooLate) await annotate(`init needed another try for ${url}`);
    const throughLarder = { cold: '1.0.0', cached: '1.0.0', downloads: 1, afterRelease: '1.1.0' };
    expect(await row.result, row.site.readLog()).toEqual({
      direct: '1.0.0',
      mirror: throughLarder,
      host: throughLarder,
      warm: { mirror: '1.0.0', host: '1.0.0', laterDownloads: 0 },
      module: row.network.hasModule && ['1.0.0', { cold: '1.0.0', cached: '1.0.0' }],
    });
    row.network.checkAtEnd?.();
  },
);
