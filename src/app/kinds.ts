import { Browse } from '../inventory/browse.ts';
import { CatalogRows } from '../inventory/catalog-rows.ts';
import { listInventory } from '../inventory/inventory.ts';
import { createKinds, type Kinds } from '../kinds/index.ts';
import { type Kind, listStores, type SharedParts } from '../kinds/kind.ts';
import { Mirrors } from '../kinds/mirrors.ts';
import { createModulePages, type ModulePages } from '../kinds/modules/page/module-pages.ts';
import { discoverCached } from '../mirror/cached-discovery.ts';
import { FirstSeenRecords } from '../mirror/first-seen.ts';
import { Outages } from '../mirror/outages.ts';
import { RegistryHosts } from '../mirror/registry-hosts.ts';
import { UsedLists } from '../mirror/used-lists.ts';
import { Views } from '../mirror/view.ts';
import { hasCooldowns } from '../policy/rules/rules.ts';
import { storeGitMirrors } from '../upgrade/git-mirrors.ts';
import { PrivatePackages } from '../upgrade/private-packages.ts';
import { Packer } from '../upstream/archives/module-packer.ts';
import type { RuleParts } from './rules.ts';

export interface KindParts extends RuleParts {
  readonly shared: SharedParts;
  readonly kinds: Kinds;
  readonly allKinds: readonly Kind[];
  readonly mirrors: Mirrors;
  readonly pages: ModulePages;
  readonly browse: Browse;
}

/** Creates the kinds of content, and the parts that search and describe what they have stored. */
export async function startKinds(parts: RuleParts): Promise<KindParts> {
  const { config, background, workers, isSealed, policy, inventory, pins } = parts;
  parts.upstreamClient.health.start(background, parts.logger);
  await parts.cliCredentials?.read();
  const unconfirmed = createSharedParts(parts);
  const registries = Object.keys(config.upstreams.hosts).map((host) => parts.upstreams.get(host));
  const privatePackages = new PrivatePackages(unconfirmed, isSealed, registries);
  const shared: SharedParts = { ...unconfirmed, confirmPackage: (path) => privatePackages.confirm(path) };

  const kinds = createKinds(shared);
  const allKinds: Kind[] = Object.values(kinds);
  inventory.kinds.push(...allKinds.flatMap(listStores));
  await storeGitMirrors(kinds.repository.clones, parts.logger);
  for (const kind of allKinds) kind.start?.(background);
  privatePackages.start(background);

  const mirrors = new Mirrors(kinds, shared.views);
  const pages = createModulePages({
    ...shared,
    modules: kinds.module,
    parse: (file, options) => workers.run('readDeclarations', file, { ...options, background: true }),
    summarize: (readme) => workers.run('summarize', readme, { background: true }),
  });
  const rows = new CatalogRows({ ...parts, mirrors, own: kinds.module.own, usage: parts.counts.usage });
  const browse = new Browse(mirrors, policy, (only) => listInventory(inventory, pins.value, only), pages, rows);
  // If this update fails, the next periodic one removes the purged descriptions.
  parts.catalog.on('purge', () => void browse.updateDescriptions({ readsPackages: false }).catch(() => {}));
  return { ...parts, shared, kinds, allKinds, mirrors, pages, browse };
}

function createSharedParts(parts: RuleParts): Omit<SharedParts, 'confirmPackage'> {
  const { config, upstreamClient, metadataStore, createCache, catalog, workers } = parts;
  const [metadata, unstored] = [createCache(metadataStore), createCache()];
  for (const cache of [metadata, unstored]) catalog.on('purge', () => cache.forgetAbsent());
  const discovery = { metadata, unstored, freshMs: config.freshness.discovery };
  const firstSeen = new FirstSeenRecords(catalog, parts.stateStore);
  if (hasCooldowns(config)) firstSeen.start(parts.background);
  return {
    ...parts,
    freshness: config.freshness,
    views: new Views(parts.isSealed, metadata, createCache(metadataStore)),
    ownNamespaces: parts.rules.ownNamespaces,
    health: upstreamClient.health,
    secrets: upstreamClient.network.secrets,
    registryHosts: new RegistryHosts(),
    discover: async (upstream, needed) => {
      const services = await discoverCached(upstreamClient, upstream, discovery, needed);
      parts.outerBlocks.noteServices(upstream.hostname, services);
      return services;
    },
    permissions: createCache(),
    createLocalCache: (timing) => createCache().fork(timing),
    requireRoom: (bytes) => parts.retention.selectEvicted(bytes),
    firstSeen,
    outages: new Outages(parts.timing, parts.logger),
    usedLists: new UsedLists(metadataStore),
    hashZip: (descriptor) => workers.run('hashZip', descriptor),
    parsers: { run: (name, input, { signal }) => workers.run(name, input, { signal }) } as SharedParts['parsers'],
    backgroundParsers: workers,
    packer: new Packer({
      ...parts,
      limits: config.modules.limits,
      repack: (job, options) => workers.run('repack', job, options),
    }),
  };
}
