import type { Report } from '../../../settings/normalize.ts';
import type { Config } from '../../../settings/schema.ts';
import { isPublicRegistry } from '../../../terraform/sources.ts';
import { checkTemplates } from './templates.ts';

/** Reports what is wrong with `modules.namespaces`, beyond its schema. */
export function checkNamespaces(
  { modules, upstreams, access }: Config,
  { fail, warn }: Record<'fail' | 'warn', Report>,
): void {
  const { hostname, namespaces } = modules;
  if (Object.keys(namespaces).length === 0) return;
  if (!hostname)
    fail(['modules', 'namespaces'], 'they need publicUrl, whose hostname is in the addresses of own modules');
  else if (Object.hasOwn(upstreams.hosts, hostname))
    fail(
      ['modules', 'namespaces'],
      `${hostname} is among upstreams.hosts; set modules.hostname to another name of this mirror`,
    );
  else if (!hostname.includes('.'))
    warn(['modules', 'namespaces'], `the CLIs refuse ${hostname} in the source of a module, because it has no dot`);
  for (const [name, settings] of Object.entries(namespaces)) {
    const path = ['modules', 'namespaces', name];
    const { repository, registry, anonymous } = settings;
    if (repository !== undefined)
      for (const [setting, message] of checkTemplates(settings)) fail([...path, setting], message);
    else if (isPublicRegistry(registry))
      fail([...path, 'registry'], 'an own namespace cannot come from a public registry');
    else if (!Object.hasOwn(upstreams.hosts, `${registry}`))
      fail([...path, 'registry'], 'add it to upstreams.hosts, too');
    if (anonymous === 'read' && access.anonymous === 'none')
      warn([...path, 'anonymous'], 'with access.anonymous: none, every client needs a token all the same');
  }
}
