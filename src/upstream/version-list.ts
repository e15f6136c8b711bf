import type { Platform } from '../address/address.ts';
import type { Version } from '../address/version.ts';

/** The versions of a provider or a module, as its registry lists them. */
export interface VersionList {
  readonly versions: readonly ListedVersion[];
  /** Shown by the CLIs to whoever installs the provider. */
  readonly warnings: readonly string[];
}

export interface ListedVersion {
  readonly version: Version;
  /** As the registry spells it, which is how it has to be asked. */
  readonly published: string;
  /** Plugin protocols and platforms; a module has none. */
  readonly protocols: readonly string[];
  readonly platforms: readonly Platform[];
  /** Since when the registry has listed it, in milliseconds since the epoch; only noted with a cooldown. */
  readonly firstSeen?: number | undefined;
}
