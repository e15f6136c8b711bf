import type { Platform } from '../address/address.ts';
import type { CliName, ConfigFile, Problem } from './input.ts';

/** What operators want to have: what configurations need, and what they list themselves. */
export interface Needs {
  readonly files?: readonly ConfigFile[] | undefined;
  /** `SOURCE` or `SOURCE CONSTRAINTS`, such as `hashicorp/aws ~> 5.0`. */
  readonly providers?: readonly string[] | undefined;
  readonly modules?: readonly string[] | undefined;
  /** Such as `terraform 1.11.4` or `tofu ~> 1.12.0`. */
  readonly clis?: readonly string[] | undefined;
  readonly platforms?: readonly Platform[] | undefined;
  /** That of the sender, which counts when neither `platforms` nor the settings name one. */
  readonly ownPlatform?: Platform | undefined;
  /** Decides what `hashicorp/aws` means. By default the settings or the files tell, or else both are covered. */
  readonly client?: CliName | undefined;
}

/** For whom a plan holds, and what it could not see. */
export interface Coverage {
  readonly clients: readonly CliName[];
  readonly platforms: readonly Platform[];
  /** What may hold a need and was not checked. */
  readonly problems: readonly Problem[];
  /** What the reader should know, but is no bad news. */
  readonly notes: readonly string[];
}
