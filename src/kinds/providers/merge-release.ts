import type { Build } from '../../address/format.ts';
import type { Release } from './release.ts';

/**
 * Returns what to keep when a release is seen again. A later response may add to what is known, such as a platform or a
 * new signature, but takes nothing away.
 * @returns `changed`: the platforms that were published again with other bytes, or withdrawn
 */
export function mergeRelease(known: Release, later: Release): { release: Release; changed: Build[] } {
  const hasKeys = ({ signingKeys }: Release): boolean => signingKeys.gpg_public_keys.length > 0;
  const lacksShasums = known.shasums !== '' && later.shasums === '';
  const isPoorer = lacksShasums || (known.signature && !later.signature) || (hasKeys(known) && !hasKeys(later));
  const isUnanswered = (platform: Build): boolean => !later.packages[platform] && !!later.unanswered?.[platform];
  const changed = Object.entries(known.packages)
    .filter(([platform]) => !isUnanswered(platform))
    .filter(([platform]) => !lacksShasums || later.packages[platform]) // without SHA256SUMS, most platforms are missing
    .filter(([platform, { sha256 }]) => later.packages[platform]?.sha256 !== sha256)
    .map(([platform]) => platform);
  if (isPoorer || changed.length > 0 || Object.keys(known.packages).some(isUnanswered))
    return { release: known, changed };

  const packages = Object.entries(later.packages).map(([platform, archive]) => {
    const first = known.packages[platform];
    return [platform, { ...archive, h1: archive.h1 ?? first?.h1, size: archive.size ?? first?.size }];
  });
  const stillSign = known.shasums === later.shasums ? known.signatures : undefined;
  const release = {
    ...later,
    packages: Object.fromEntries(packages),
    signatures: stillSign ? { ...stillSign, ...later.signatures } : later.signatures,
    protocols: later.protocols.length > 0 ? later.protocols : known.protocols,
    registryHashes: later.registryHashes ?? known.registryHashes,
  };
  return { release, changed };
}
