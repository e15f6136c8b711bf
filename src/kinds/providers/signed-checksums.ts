/**
 * By the registry protocol, the CLIs install only a release with a signed SHA256SUMS. An archive from `import --trust` has
 * none, and the mirror makes none up, because lock files would then differ from those that the registry gives.
 */
import type { Program } from '../../address/archive.ts';
import { Cli } from '../../address/cli.ts';
import { DEFAULT_HOSTS } from '../../terraform/sources.ts';
import type { Release } from './release.ts';

/** Inner mirrors look for this reason in the warnings of a list, so never reword it. */
export const NO_CHECKSUMS = 'no signed SHA256SUMS is stored, so it installs by network_mirror but not by host blocks';
export const NO_CHECKSUMS_HINT = 'to add its SHA256SUMS, import a directory from larder export';

/** Whether clients with `host` blocks refuse a release. OpenTofu needs no key for providers of its own registry. */
export function lacksChecksums(program: Program, { shasums, signingKeys }: Release): boolean {
  if (program instanceof Cli) return false;
  return shasums === '' || (signingKeys.gpg_public_keys.length === 0 && program.hostname !== DEFAULT_HOSTS.opentofu);
}
