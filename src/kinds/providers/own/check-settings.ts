import { ProviderNamespaces } from '../../../policy/rules/provider-namespaces.ts';
import type { Report } from '../../../settings/normalize.ts';
import type { Config } from '../../../settings/schema.ts';

/** Reports what is wrong with `providers.namespaces`, beyond its schema. */
export function checkProviderNamespaces(config: Config, { fail, warn }: Record<'fail' | 'warn', Report>): void {
  const namespaces = new ProviderNamespaces(config);
  for (const [index, [name, { registry }]] of Object.entries(config.providers.namespaces).entries()) {
    const path = ['providers', 'namespaces', name];
    const own = namespaces.all[index];
    if (!own?.hostname) fail(path, `it needs publicUrl, or a hostname as in terraform.local/${name}`);
    else if (namespaces.find(own.name) !== own) fail(path, `${own.name} is listed twice`);
    else if (registry && registry !== own.hostname)
      fail([...path, 'registry'], `it is the hostname in the addresses, so write ${own.hostname}`);
    else if (registry && !Object.hasOwn(config.upstreams.hosts, registry))
      fail([...path, 'registry'], 'add it to upstreams.hosts, too');
    else if (!own.isPrivate && config.access.anonymous === 'none')
      warn([...path, 'anonymous'], 'with access.anonymous: none, every client needs a token all the same');
  }
}
