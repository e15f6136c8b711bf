import { isPublicRegistry } from '../terraform/sources.ts';
import { isTree, type Tree } from '../terraform/syntax/yaml.ts';
import type { Report } from './normalize.ts';

export const NO_WORKERS = 'has no effect; to use more cores, run several replicas (docs/operating.md)';
const NO_TRACING = 'has no effect; for traces, load the OpenTelemetry auto-instrumentation (docs/operating.md)';

/** Translates the settings of 0.1 that have another place or no meaning today. */
export function upgradeSettings(written: Tree, { warn, fail }: { warn: Report; fail: Report }): Tree {
  const { workers = 1, tracing, ...settings } = written;
  if (workers !== 1) warn(['workers'], NO_WORKERS);
  if (isTree(tracing) ? tracing['endpoint'] : tracing) warn(['tracing'], NO_TRACING);

  const { freshness, modules, git, upstreams } = settings;
  if (isTree(freshness) && 'packages' in freshness && 'releases' in freshness)
    fail(['freshness', 'packages'], 'this is the older name of freshness.releases, which is set too; keep one');

  if (!isTree(modules) || !('git' in modules)) return settings;
  const { git: oldHosts, ...otherSettings } = modules;
  if ((oldHosts && !isTree(oldHosts)) || (git && !isTree(git))) return settings; // the schema will report it

  // In 0.1, credentials were only for the modules of private registries, and no repository was served to clients.
  const defaults = { serve: [], registries: listPrivateRegistries(upstreams) };
  const hosts: Tree = isTree(git) ? { ...git } : {};
  for (const [written, host = {}] of Object.entries(oldHosts ?? {})) {
    const hostname = written.toLowerCase().replace(/:443$/, '');
    if (hostname in hosts) fail(['modules', 'git', written], `git.${hostname} is set too; keep one`);
    hosts[hostname] = isTree(host) ? { ...defaults, ...host } : host;
  }
  return { ...settings, modules: otherSettings, git: hosts };
}

function listPrivateRegistries(upstreams: unknown): string[] {
  const hosts = isTree(upstreams) && isTree(upstreams['hosts']) ? upstreams['hosts'] : {};
  return Object.keys(hosts).filter((host) => !isPublicRegistry(host.toLowerCase().replace(/:443$/, '')));
}
