import { Router } from 'express';
import { ifValid, Provider } from '../../address/address.ts';
import { LarderError } from '../../common/errors.ts';
import { clientOf } from '../../http/access.ts';
import type { Client } from '../../policy/identity/client.ts';
import { serviceUrl } from '../../upstream/registry/discovery.ts';
import type { SharedParts } from '../kind.ts';
import type { MirroredProvider } from './mirrored-provider.ts';
import type { OpenProvider } from './params.ts';

type SuggestionParts = Pick<SharedParts, 'discover' | 'upstreamClient' | 'policy' | 'freshness' | 'views'>;
type OpenForClient = (client: Client, provider: Provider) => MirroredProvider;

/**
 * The namespace `-` of the provider registry, which tells what a type without a namespace stands for, such as
 * `integrations/github` for `github`. The CLIs request it when `hashicorp/TYPE` does not exist, and print the result
 * after "Did you intend to use".
 */
export function legacyNames(parts: SuggestionParts, open: OpenProvider, openFor: OpenForClient): Router {
  /** @throws NOT_FOUND, also when the client may not have the provider that the registry names */
  const suggest = async (client: Client, missing: Provider): Promise<Provider> => {
    const { hostname, type } = missing;
    const { upstream } = openFor(client, missing);
    const load = async (): Promise<string> => {
      const base = serviceUrl(await parts.discover(upstream), 'providers.v1', hostname);
      const { json } = await parts.upstreamClient.getJson(upstream, new URL(`-/${type}/versions`, base));
      return `${json['moved_to'] || json['id']}`;
    };
    const { metadata } = parts.views.for(client);
    const { value } = await metadata.read(`suggestion ${hostname}/-/${type}`, parts.freshness.packages, load);
    const suggested = parseName(hostname, value);
    if (suggested && !parts.policy.refusal(client, { kind: 'provider', address: `${suggested}` })) return suggested;
    throw new LarderError('NOT_FOUND', `${hostname} suggests no provider for ${type} that this mirror offers`);
  };

  return Router({ mergeParams: true }).get<{ hostname: string; type: string }>('/versions', async (req, res) => {
    const missing = Provider.parse(req.params.hostname, 'hashicorp', req.params.type);
    const { path } = (await open(res, await suggest(clientOf(res), missing))).address;
    // Not `sendJson`, whose cached responses would also go to clients that may not access this provider.
    res.json({ id: path, versions: [] });
  });
}

/** Reads `NAMESPACE/TYPE`. Ignores a hostname before it, as the CLIs do. */
function parseName(hostname: string, name: string): Provider | undefined {
  const [namespace = '', type = ''] = name.split('/').slice(-2);
  return ifValid(() => Provider.parse(hostname, namespace, type));
}
