import type { Problem } from '../input.ts';

/** How a version is taken from a list where that is not the newest release within the constraints. */
export interface Selection {
  /** A regular expression, which replaces the constraints. */
  readonly pattern?: string;
  readonly isOldest?: boolean;
}

/** One version of a program that a file names. Whether the mirror has such a program is decided later. */
export interface ToolEntry {
  /** As version managers write it: `terragrunt`, `aqua:OWNER/REPO`, or the `source` of a tflint plugin. */
  readonly name: string;
  /** The version as it is written, for messages. */
  readonly version: string;
  /** The same in the syntax of the CLIs; empty for the newest version, undefined when it cannot be evaluated. */
  readonly constraints: string | undefined;
  readonly selection?: Selection | undefined;
  /** Whether the version depends on the `required_version` of the module in which the CLI runs. */
  readonly followsModule?: boolean;
  readonly line?: number | undefined;
  /** The label of a tflint `plugin` block. */
  readonly plugin?: string;
  /** Whether it is tflint's `required_version`, which only limits the version that a version file chooses. */
  readonly isRequirement?: boolean;
  /** Whether mise's lock file records that the download was verified at GitHub or Sigstore. */
  readonly hasProvenance?: boolean | undefined;
  /** The only systems (`linux`) or platforms (`linux_amd64`) on which it is installed. */
  readonly only?: readonly string[] | undefined;
}

/** What a version file or tflint's configuration says. Entries are in the order of the file. */
export interface ToolFile {
  readonly entries: ToolEntry[];
  readonly problems: Problem[];
  /** About programs that are not downloaded from a release. */
  readonly notes: string[];
  /** tflint's `plugin_dir`. */
  readonly pluginDirectory?: string | undefined;
}
