/** The presets that lead Renovate to the mirror. */
import { type Connection, tokenOf } from './snippets.ts';

/** Where each CLI looks for a `source` without a hostname. */
const DEFAULT_REGISTRIES = { terraform: 'registry.terraform.io', tofu: 'registry.opentofu.org' };
export type Cli = keyof typeof DEFAULT_REGISTRIES;

const KINDS = ['provider', 'module'] as const;

/** Returns a `renovate.json` for repositories that use a CLI. */
export function renovate({ url }: Connection, cli: Cli): string {
  return `{ "extends": ["${url}/renovate/${cli}.json"] }\n`;
}

/** Returns what the configuration of the bot itself needs. A repository cannot allow an internal host. */
export function renovateBot(connection: Connection): string {
  const { url, needsToken, hasPrivateModules } = connection;
  const token = needsToken || hasPrivateModules ? `, "token": "${tokenOf({ ...connection, token: undefined })}"` : ''; // never a person's
  return `{ "hostRules": [{ "matchHost": "${url}/", "allowInternal": true${token} }] }\n`;
}

/**
 * Returns the preset for a CLI. Renovate reads dates only from the public hostnames or from a custom datasource, and
 * hashes for lock files only from a registry. It applies package rules before a lookup, after it, and to each update.
 * So the rules switch to the custom datasource for the lookup alone, and the user's rules for `terraform-provider` and
 * `terraform-module` still match afterwards.
 */
export function renovatePreset({ url, registries, ownHostname }: Connection, cli: Cli): object {
  const hostnames = [...new Set([DEFAULT_REGISTRIES[cli], ...registries, ...(ownHostname ? [ownHostname] : [])])];
  const switchBack = KINDS.map((kind) => ({
    matchDatasources: [`custom.larder-${kind}`],
    overrideDatasource: `terraform-${kind}`,
  }));
  const leadHere = hostnames.flatMap((hostname) => {
    const registry = `${url}/registry/${hostname}`;
    const isNotLedHere = `$not($contains($string(registryUrls), ${JSON.stringify(`"${url}/`)}))`;
    const belongs = `${isNotLedHere} and ${registryOfDependency(cli)} = ${JSON.stringify(hostname)}`;
    const kinds = hostname === ownHostname ? ['module'] : KINDS;
    const lookups = kinds.map((kind) => ({
      matchDatasources: [`terraform-${kind}`],
      matchJsonata: [`$not($exists(newVersion)) and ${belongs}`],
      overrideDatasource: `custom.larder-${kind}`,
      registryUrls: [`${registry}/dates/{{packageName}}`],
    }));
    // Renovate takes a hostname with a port for a part of the name, and would not find that name in the lock file.
    const rename = hostname.includes(':') && { overridePackageName: "{{replace '^[^/]+/' '' packageName}}" };
    const matchDatasources = kinds.map((kind) => `terraform-${kind}`);
    const updates = { matchDatasources, matchJsonata: [belongs], registryUrls: [registry], ...rename };
    return [...lookups, updates];
  });
  return {
    description: `Gets providers and modules for ${cli} from ${url}`,
    customDatasources: Object.fromEntries(KINDS.map((kind) => [`larder-${kind}`, { format: 'json' }])),
    packageRules: [...switchBack, ...leadHere],
  };
}

/**
 * Returns a JSONata expression for the hostname of a dependency. Renovate has it in the name, or in `registryUrls` from
 * the source or the lock file. For a provider that is locked at Terraform's registry it has only `lockedVersion`.
 */
function registryOfDependency(cli: Cli): string {
  const inName = '$contains($substringBefore(packageName, "/"), /[.:]/) ? $substringBefore(packageName, "/")';
  const inUrl = 'registryUrls ? $substringAfter(registryUrls[0], "://")';
  const locked = `lockedVersion ? "${DEFAULT_REGISTRIES.terraform}"`;
  return `$lowercase(${inName} : ${inUrl} : ${locked} : "${DEFAULT_REGISTRIES[cli]}")`;
}
