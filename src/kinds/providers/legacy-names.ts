import { ifValid, Provider } from '../../address/address.ts';
import { LarderError } from '../../common/errors.ts';
import type { RegistryParts } from '../../mirror/registry-origin.ts';
import type { Views } from '../../mirror/view.ts';
import type { Client } from '../../policy/identity/client.ts';
import type { Policy } from '../../policy/rules/policy.ts';
import type { Config } from '../../settings/schema.ts';
import { serviceUrl } from '../../upstream/registry/discovery.ts';
import type { MirroredProvider } from './mirrored-provider.ts';

export interface SuggestionParts extends RegistryParts {
  readonly policy: Policy;
  readonly freshness: Config['freshness'];
  readonly views: Views;
}

/**
 * Returns the provider that a type without a namespace stands for, such as `integrations/github` for `github`. The CLIs
 * request it in the namespace `-` when `hashicorp/TYPE` does not exist, and print it after "Did you intend to use".
 * @param missing the provider that the client did not find
 * @throws NOT_FOUND, also when the client may not have the provider that the registry names
 */
export async function findSuggestion(
  parts: SuggestionParts,
  client: Client,
  missing: MirroredProvider,
): Promise<Provider> {
  const { upstream, address } = missing;
  const { hostname } = address;
  const type = address instanceof Provider ? address.type : address.name;
  const load = async (): Promise<string> => {
    const base = serviceUrl(await parts.discover(upstream), 'providers.v1', hostname);
    const { json } = await parts.upstreamClient.getJson(upstream, new URL(`-/${type}/versions`, base));
    return `${json['moved_to'] || json['id']}`;
  };
  const { value } = await parts.views
    .for(client)
    .metadata.read(`suggestion ${hostname}/-/${type}`, parts.freshness.packages, load);
  const suggested = parseName(hostname, value);
  if (suggested && !parts.policy.refusal(client, { kind: 'provider', address: `${suggested}` })) return suggested;
  throw new LarderError('NOT_FOUND', `${hostname} suggests no provider for ${type} that this mirror offers`);
}

/** Reads `NAMESPACE/TYPE`. Ignores a hostname before it, as the CLIs do. */
function parseName(hostname: string, name: string): Provider | undefined {
  const [namespace = '', type = ''] = name.split('/').slice(-2);
  return ifValid(() => Provider.parse(hostname, namespace, type));
}
