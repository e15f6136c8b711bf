/** The warnings of the start, `serve --check` and `status` about providers that clients no longer get. */
import { join } from 'node:path';
import { ignore } from '../../../common/errors.ts';
import { ProviderNamespaces } from '../../../policy/rules/provider-namespaces.ts';
import type { Config } from '../../../settings/schema.ts';
import type { Catalog } from '../../../storage/catalog.ts';
import { DiskFiles, type Files } from '../../../storage/files.ts';
import { isInLayout } from '../../../storage/layout.ts';
import { DEFAULT_HOSTS, isPublicRegistry } from '../../../terraform/sources.ts';
import { ownProviderLayout, providerLayout } from '../layout.ts';

const MAX_NAMED = 3;

/** Lists the paths of the archives below a directory of a store. Returns undefined while the store fails. */
type ListArchives = (root: string) => Promise<string[] | undefined>;

/** Reads the store itself, so it does not wait for the catalog's first scan. */
export function archivesInFiles(files: Files): ListArchives {
  const list = async (root: string): Promise<string[]> => {
    const paths: string[] = [];
    for await (const { path } of files.walk(root)) paths.push(path);
    return paths.filter(providerLayout.isArtifact);
  };
  return (root) => list(root).catch(ignore('STORAGE'));
}

/** Answers all calls from one survey of the catalog. */
export async function archivesInCatalog(catalog: Catalog): Promise<ListArchives> {
  const survey = await catalog.survey().catch(ignore('STORAGE'));
  const list = async (root: string): Promise<string[] | undefined> => {
    if (!survey) return undefined;
    const paths: string[] = [];
    for (const directory of [...survey.directories.keys()].filter((each) => isInLayout({ root }, each)))
      for (const name of (await catalog.recall(directory)).keys()) paths.push(`${directory}/${name}`);
    return paths.filter(providerLayout.isArtifact);
  };
  return (root) => list(root).catch(ignore('STORAGE'));
}

function archivesOnDisk({ data }: Config): ListArchives {
  return archivesInFiles(new DiskFiles(data, join(data, 'partial')));
}

export async function listProviderWarnings(
  config: Config,
  namespaces: ProviderNamespaces,
  listArchives: ListArchives,
): Promise<string[]> {
  const hidden = await describeHidden(namespaces, listArchives);
  const own = await listArchives(ownProviderLayout.root);
  if (!own) return hidden;
  return [...hidden, ...describeUnlisted(config, namespaces, own), ...(await describeLeftOnDisk(config, own))];
}

/** For `serve --check`, which contacts no host, and so does not see what a bucket has. */
export function listWarningsOfSettings(config: Config): Promise<string[]> {
  const listArchives = config.s3.bucket ? async () => undefined : archivesOnDisk(config);
  return describeHidden(new ProviderNamespaces(config), listArchives);
}

/** Returns a warning for each own namespace that hides `hashicorp` or cached providers. */
async function describeHidden(namespaces: ProviderNamespaces, listArchives: ListArchives): Promise<string[]> {
  const nameHidden = async (namespace: string, hostnames: readonly string[]): Promise<string> => {
    if (namespace === 'hashicorp' && hostnames.some(isPublicRegistry)) return 'all public providers of hashicorp';
    const listing = hostnames.map((hostname) => listArchives(providerLayout.directoryOf(`${hostname}/${namespace}`)));
    const cached = nameProviders((await Promise.all(listing)).flatMap((paths) => paths ?? []));
    return cached && `the cached ${cached}`;
  };
  const warnings: string[] = [];
  for (const { name, hostname, namespace } of namespaces.all) {
    const hidden = await nameHidden(namespace, [hostname, ...Object.values(DEFAULT_HOSTS)]);
    if (!hidden) continue;
    const orPurge = namespace === 'hashicorp' ? '' : ', or purge those providers if nobody needs them';
    warnings.push(`${name} in providers.namespaces hides ${hidden}; give your namespace another name${orPurge}`);
  }
  for (const name of namespaces.listRemembered()) {
    const [hostname = '', namespace = ''] = name.split('/');
    const hidden = !namespaces.find(name) && isPublicRegistry(hostname) && (await nameHidden(namespace, [hostname]));
    if (!hidden) continue;
    const remedy = 'publish your providers under another namespace, and purge them from this one';
    warnings.push(`${name} stays private because it has own providers, and so hides ${hidden}; ${remedy}`);
  }
  return warnings;
}

/** Returns one warning for all own providers whose namespaces have left the settings. */
function describeUnlisted({ upstreams }: Config, namespaces: ProviderNamespaces, own: readonly string[]): string[] {
  const isServed = (path: string): boolean => {
    const [, hostname = '', namespace] = path.split('/');
    const name = `${hostname}/${namespace}`;
    if (namespaces.find(name)) return true;
    return namespaces.isPrivate(name) && Object.hasOwn(upstreams.hosts, hostname) && !namespaces.findMeant(name);
  };
  const names = nameProviders(own.filter((path) => !isServed(path)));
  const remedy = 'if you published them, add their HOSTNAME/NAMESPACE to providers.namespaces; otherwise purge them';
  return names ? [`own-providers/ has providers that these settings do not serve: ${names}; ${remedy}`] : [];
}

/** Returns one warning for all own providers that a move to a bucket has left in the data directory. */
async function describeLeftOnDisk(config: Config, own: readonly string[]): Promise<string[]> {
  if (!config.s3.bucket) return [];
  const inBucket = new Set(own);
  const onDisk = (await archivesOnDisk(config)(ownProviderLayout.root)) ?? [];
  const names = nameProviders(onDisk.filter((path) => !inBucket.has(path)));
  const directory = join(config.data, ownProviderLayout.root);
  const remedy = 'this may be the only copy, so follow "Moving to a bucket" in the manual';
  return names ? [`${directory} has providers that the bucket lacks, so they are not served: ${names}; ${remedy}`] : [];
}

/** Names the first few providers that some archives belong to. Returns '' if there are none. */
function nameProviders(paths: readonly string[]): string {
  const addresses = [...new Set(paths.flatMap((path) => providerLayout.parse(path)?.address ?? []))].sort();
  const more = addresses.length > MAX_NAMED ? ` and ${addresses.length - MAX_NAMED} more` : '';
  return addresses.slice(0, MAX_NAMED).join(', ') + more;
}
