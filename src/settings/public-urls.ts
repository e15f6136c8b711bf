import { withoutDefaultPort } from '../address/address.ts';
import type { Report } from './normalize.ts';
import type { Config } from './schema.ts';

/** Removes the login and the query from the URLs that links, errors and `doctor` show in full. */
export function removeSecretsFromUrls(config: Config, warn: Report): void {
  const clean = (text: string, ...path: PropertyKey[]): string => {
    // Not with URL, which would change the spelling of an issuer.
    const bare = text.replace(/^(https?:\/\/)(?:[^/?#]*@)?([^?#]*).*$/is, '$1$2');
    if (bare !== text) warn(path, 'its login and query are not used, because this URL is shown to others');
    return bare;
  };
  const { s3, access } = config;
  config.publicUrl &&= withoutDefaultPort(clean(config.publicUrl, 'publicUrl')).replace(/\/+$/, '');
  s3.endpoint &&= clean(s3.endpoint, 's3', 'endpoint');
  if (access.login) access.login.issuer = clean(access.login.issuer, 'access', 'login', 'issuer');
  for (const [index, entry] of access.issuers.entries())
    entry.issuer = clean(entry.issuer, 'access', 'issuers', index, 'issuer');
}
