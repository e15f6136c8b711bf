/**
 * Explains why a client's git would bypass the mirror for an address; undefined if it would not. Git compares an
 * address with its `insteadOf` lines as text.
 */
export function explainBypass(address: string, { host }: URL): string | undefined {
  const prefixes = [`https://${host}/`, `ssh://git@${host}/`, `git@${host}:`];
  if (prefixes.some((prefix) => address.startsWith(prefix))) return undefined;
  return `git comes here only if the address begins with ${prefixes.join(' or ')}`;
}
