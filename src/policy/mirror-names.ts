import { Pattern } from '../address/pattern.ts';
import type { Config } from '../settings/schema.ts';
import { OwnNamespaces } from './own-namespaces.ts';

/**
 * A module's `source` may begin with a hostname of this mirror, but rules know it by its address at the registry or under
 * `modules.hostname`. Returns a pattern with that address; any other pattern stays as it is.
 * @param requestedHost the hostname under which the operator has reached the mirror
 */
export function resolveMirrorName(text: string, config: Config, requestedHost?: string): string {
  const { modules, publicUrl, upstreams, warm } = config;
  const [hostname = '', namespace = '*'] = new Pattern(text).parts;
  const names = [modules.hostname, publicUrl && new URL(publicUrl).host, ...warm.mirrorNames, requestedHost];
  if (!names.includes(hostname) || Object.hasOwn(upstreams.hosts, hostname) || namespace.includes('*')) return text;
  return text.replace(/^[^/]*/, new OwnNamespaces(config).hostnameOf(namespace));
}
