import type { Platform } from '../address/address.ts';
import type { Subject } from '../address/pattern.ts';
import type { Content } from '../storage/layout.ts';
import type { TransferState } from './admin-api.ts';
import type { ExportWriter } from './export-writer.ts';
import type { Importer } from './importer.ts';

/** A stored version or repository, as the inventory lists it. */
export interface StoredVersion extends Content {
  readonly platforms: readonly Platform[];
}

/**
 * How `export` and `import` carry one kind. It runs in the command, and calls the `adminRoutes` of its kind. All paths are
 * those in an export. An item is a file that `import` reports on, such as an archive.
 */
export interface Transfer {
  /** Whether a file belongs to this kind. Kinds that are listed later are asked first. */
  owns(path: string): boolean;
  /** Lists the files that an export has for a stored version, as far as the inventory tells. */
  pathsOf(stored: StoredVersion): string[];
  /** Whether `pathsOf` cannot tell if a file still belongs to something stored, so that later exports keep naming it. */
  isUnlisted(path: string, stored: readonly StoredVersion[]): boolean;
  /** Returns the path that `pathsOf` would give for an item, which may have an older or another spelling. */
  normalize(item: string): string;
  /** Returns what an item belongs to. @throws INVALID_ADDRESS */
  subjectAt(item: string): Subject;
  /** Copies a stored version into the export. */
  export(stored: StoredVersion, writer: ExportWriter): Promise<TransferState>;
  /** Calls `importer.take` for each item among the files of this kind. */
  importAll(paths: readonly string[], importer: Importer): Promise<void>;
  /** Whether a file that an earlier export has carried is an item, which `import` looks for in the mirror. */
  isItem(path: string): boolean;
  /** Whether the mirror has an item that an earlier export has carried. @throws INTEGRITY, a refusal of the server */
  hasEarlier(item: string, importer: Importer): Promise<boolean>;
}
