import type { Releases } from './releases.ts';

const SHOWN_VERSIONS = 5;

/** Says which versions were found, and until when they are held back. In its own file, so commands load no schema. */
export function describeReleases({ address, versions, held, refusal }: Releases): string {
  if (refusal) return refusal;
  const shorten = (items: readonly string[]): string => {
    const rest = items.length - SHOWN_VERSIONS;
    return items.slice(0, SHOWN_VERSIONS).join(', ') + (rest > 0 ? ` and ${rest} more` : '');
  };
  const found = `${address} has ${shorten(versions)}`;
  if (held.length === 0) return found;
  const reasons = shorten(held.map(({ version, reason }) => `${version} is ${reason}`));
  return `${found}; ${reasons}; let a version in with larder allow, or exempt own modules in cooldown.patterns`;
}
