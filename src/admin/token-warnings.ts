import { Pattern } from '../address/pattern.ts';
import type { Rights } from '../policy/identity/client.ts';
import { isOnMirroredHost } from '../policy/rules/rules.ts';
import type { Config } from '../settings/schema.ts';

/** Says what a new token cannot do with these settings. It is created anyway, because the settings may change next. */
export function listTokenWarnings({ roles, addresses = [] }: Rights, config: Config): string[] {
  if (roles.includes('admin'))
    return addresses.length > 0 ? ['addresses do not limit a token with the role admin'] : [];
  const warnings = addresses
    .filter((text) => !isOnMirroredHost(new Pattern(text), config))
    .map((text) => `${text} matches no host that is mirrored here, so the token gets nothing from it`);
  if (roles.includes('publish') && Object.keys(config.providers.namespaces).length === 0)
    warnings.push('the token cannot publish anything until providers.namespaces has a namespace');
  if (roles.includes('refresh') && Object.keys(config.modules.namespaces).length === 0)
    warnings.push('the token cannot refresh anything until modules.namespaces has a namespace');
  return warnings;
}
