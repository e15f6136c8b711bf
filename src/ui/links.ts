/** The links from the page of a release to the pages of its publisher. */

import { Cli } from '../address/cli.ts';
import type { ModuleDetails } from '../kinds/modules/details.ts';
import { DEFAULT_HOSTS, isPublicRegistry } from '../terraform/sources.ts';

export interface Link {
  readonly name: string;
  readonly url: string;
}

/** Returns a URL if it is http or https and has no user or password. */
export function safeUrl(text: string): string | undefined {
  try {
    const { protocol, username, password, href } = new URL(text);
    return /^https?:$/.test(protocol) && !username && !password ? href : undefined;
  } catch {
    return undefined; // it is no URL
  }
}

/** @param addresses the provider or CLI at each registry that has the version */
export function providerLinks(addresses: readonly string[], version: string): Link[] {
  const cli = Cli.at(addresses[0] ?? '');
  if (cli) return cliLinks(cli, version);
  const [, namespace, name] = addresses.find((each) => isPublicRegistry(each.split('/')[0]))?.split('/') ?? [];
  if (!name) return [];
  // Both public registries take a provider only from a repository at GitHub that has this name.
  const repository = `https://github.com/${namespace}/terraform-provider-${name}`;
  return [
    ...documentationLinks('provider', addresses, version),
    { name: 'Repository', url: repository },
    revisionLink(repository, { ref: `v${version}` }),
  ].filter((link) => link !== undefined);
}

/** @param addresses the module at each registry that has the version */
export function moduleLinks(addresses: readonly string[], version: string, source: Source = {}): Link[] {
  const { repository } = source;
  const inGit = repository ? [{ name: 'Repository', url: repository }, revisionLink(repository, source)] : [];
  return [...documentationLinks('module', addresses, version), ...inGit].filter((link) => link !== undefined);
}

/** @param address such as `github.com/OWNER/NAME` */
export function toolLinks(address: string, tag?: string): Link[] {
  const notes = tag ? [{ name: 'Release notes', url: `https://${address}/releases/tag/${encodePath(tag)}` }] : [];
  return [{ name: 'Repository', url: `https://${address}` }, ...notes];
}

type Source = Pick<ModuleDetails, 'repository' | 'commit' | 'ref'>;

function revisionLink(repository: string, { commit, ref }: Source): Link | undefined {
  const { host } = new URL(repository);
  if (commit) {
    const url = `${repository}/${host === 'bitbucket.org' ? 'commits' : 'commit'}/${commit}`;
    return { name: `Commit ${commit.slice(0, 7)}`, url };
  }
  // Other git hosts do not agree on the path of a tag.
  if (!ref || (host !== 'github.com' && host !== 'gitlab.com')) return undefined;
  return { name: `Source at ${ref}`, url: `${repository}/tree/${encodePath(ref)}` };
}

function documentationLinks(kind: 'provider' | 'module', addresses: readonly string[], version: string): Link[] {
  return addresses.toSorted().flatMap((address): Link[] => {
    const [hostname, ...parts] = address.split('/');
    const path = parts.join('/');
    if (hostname === DEFAULT_HOSTS.opentofu)
      return [{ name: 'OpenTofu docs', url: `https://search.opentofu.org/${kind}/${path.toLowerCase()}/v${version}` }];
    if (hostname !== DEFAULT_HOSTS.terraform) return [];
    const url = `https://${hostname}/${kind}s/${path}/${version}${kind === 'provider' ? '/docs' : ''}`;
    return [{ name: 'Terraform docs', url }];
  });
}

function cliLinks(cli: Cli, version: string): Link[] {
  if (cli !== Cli.TOFU && cli !== Cli.TERRAFORM)
    return [{ name: 'Release', url: `https://${cli.hostname}/${cli.name}/${version}/` }];
  const isTofu = cli === Cli.TOFU;
  return [
    { name: 'Docs', url: isTofu ? 'https://opentofu.org/docs/' : 'https://developer.hashicorp.com/terraform/docs' },
    ...toolLinks(isTofu ? 'github.com/opentofu/opentofu' : 'github.com/hashicorp/terraform', `v${version}`),
  ];
}

function encodePath(path: string): string {
  return path.split('/').map(encodeURIComponent).join('/');
}
