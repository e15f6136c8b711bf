import { Pattern } from '../../address/pattern.ts';
import type { Config } from '../../settings/schema.ts';
import { OwnNamespaces } from './own-namespaces.ts';

/**
 * A `source` may begin with a hostname of this mirror, but rules use the hostname of its registry, or `modules.hostname`
 * for an own namespace. Returns the pattern with that hostname. Any other pattern is returned unchanged.
 * @param requestedHost the hostname under which the operator has reached the mirror
 */
export function resolveMirrorName(text: string, config: Config, requestedHost?: string): string {
  const { modules, publicUrl, upstreams, warm } = config;
  const [hostname = '', namespace = '*'] = new Pattern(text).parts;
  const names = [modules.hostname, publicUrl && new URL(publicUrl).host, ...warm.mirrorNames, requestedHost];
  if (!names.includes(hostname) || Object.hasOwn(upstreams.hosts, hostname) || namespace.includes('*')) return text;
  const own = new OwnNamespaces(config);
  const resolved = own.providers.find(`${modules.hostname}/${namespace}`)?.hostname ?? own.hostnameOf(namespace);
  return resolved === hostname ? text : text.replace(/^[^/]*/, resolved);
}
