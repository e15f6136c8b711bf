import { Module, Provider } from '../address/address.ts';
import { newestOf, type Version } from '../address/version.ts';
import type { CliName } from './input.ts';

/** The registries of providers and modules without a hostname. */
export const DEFAULT_HOSTS = { terraform: 'registry.terraform.io', opentofu: 'registry.opentofu.org' };

/** Whether anybody can publish at a registry, in any namespace that is still free. */
export function isPublicRegistry(hostname: string | undefined): boolean {
  return hostname === DEFAULT_HOSTS.terraform || hostname === DEFAULT_HOSTS.opentofu;
}

/** Reads `HOSTNAME/NAMESPACE/TYPE`. @throws INVALID_ADDRESS */
export function parseProviderAddress(address: string): Provider {
  const [hostname = '', namespace = '', ...type] = address.split('/');
  return Provider.parse(hostname, namespace, type.join('/'));
}

/**
 * Reads the address of a provider as in `source` of `required_providers`, such as `aws`, `hashicorp/aws` or
 * `registry.example.com/acme/widget`. Returns undefined for the provider that is built into the CLIs.
 * @throws INVALID_ADDRESS
 */
export function parseProviderSource(source: string, cli: CliName): Provider | undefined {
  if (source === 'terraform' || source === 'terraform.io/builtin/terraform') return undefined;
  const [type = '', namespace = 'hashicorp', ...hostname] = source.split('/').reverse();
  return Provider.parse(hostname.reverse().join('/') || DEFAULT_HOSTS[cli], namespace, type);
}

/**
 * Reads `[HOSTNAME/]NAMESPACE/NAME/SYSTEM[//DIRECTORY]`. Returns undefined for modules that are in no registry.
 * @throws INVALID_ADDRESS
 */
export function parseModuleSource(source: string, cli: CliName): { module: Module; subdir: string } | undefined {
  const [, hostname = DEFAULT_HOSTS[cli], namespace, name, system, subdir = ''] =
    /^(?:(?!(?:github\.com|bitbucket\.org)\/)([^/@]+)\/)?([^/.]+)\/([^/.]+)\/([^/.?]+)(?:\/\/(.*))?$/.exec(source) ??
    [];
  if (!namespace || !name || !system) return undefined;
  return { module: Module.parse(hostname, namespace, name, system), subdir };
}

export function isLocal(source: string): boolean {
  return /^\.\.?[/\\]/.test(source);
}

/**
 * Returns the version of a module that the CLIs choose. Unlike for providers, a constraint may have a `v`, `~> 1` allows
 * version 2, and build metadata does not count.
 * @throws INVALID_ADDRESS for constraints that cannot be read
 */
export function newestModule(versions: readonly Version[], constraints: string): Version | undefined {
  const withoutBuild = (text: string): string => text.replace(/\+[\w.-]+/g, '');
  const plain = withoutBuild(constraints)
    .replace(/(?<![\w.-])v(?=\d)/g, '')
    .replace(/~>(?= *\d+ *(?:,|$))/g, '>=');
  const newest = newestOf(versions.map(withoutBuild), [plain]);
  const builds = versions.filter((version) => withoutBuild(version) === newest).sort();
  return builds.findLast((version) => constraints.includes(version)) ?? builds[0];
}
