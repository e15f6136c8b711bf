import type { Router } from 'express';
import type { Module } from '../address/address.ts';
import type { Version } from '../address/version.ts';
import type { MetadataCache } from '../cache/metadata-cache.ts';
import type { Background } from '../common/background.ts';
import type { Access } from '../http/access.ts';
import type { Door } from '../http/door.ts';
import type { Route } from '../http/route.ts';
import type { Mirrored, VersionParts } from '../mirror/mirrored.ts';
import type { Offer } from '../mirror/offer.ts';
import type { ReplacementUrl } from '../mirror/outer-blocks.ts';
import type { RegistryParts } from '../mirror/registry-origin.ts';
import type { Upstreams } from '../mirror/upstreams.ts';
import type { View, Views } from '../mirror/view.ts';
import type { OwnNamespaces } from '../policy/rules/own-namespaces.ts';
import type { Config } from '../settings/schema.ts';
import type { Layout } from '../storage/layout.ts';
import type { Redis } from '../storage/redis.ts';
import type { StateStore } from '../storage/state-store.ts';
import type { StoredFile, StoredFiles } from '../storage/stored-files.ts';
import type { Workers } from '../terraform/syntax/parser.ts';
import type { Packer } from '../upstream/archives/module-packer.ts';
import type { Examination } from '../upstream/doctor/examination.ts';
import type { UpstreamClient } from '../upstream/http-client.ts';
import type { SecretPaths } from '../upstream/network/secret-paths.ts';
import type { ModuleDetails } from './modules/details.ts';

/** The dependencies that the server gives every kind. Each class of a kind declares the subset that it uses. */
export interface SharedParts extends VersionParts, RegistryParts {
  readonly config: Config;
  readonly views: Views;
  readonly upstreams: Upstreams;
  readonly ownNamespaces: OwnNamespaces;
  readonly stateStore: StateStore;
  readonly redis: Redis | undefined;
  /** A local directory for temporary files. */
  readonly scratch: string;
  /** Rejects while nothing may be written to the data directory. */
  readonly requireData: () => Promise<void>;
  /** Rejects if `limits.disk` leaves no room for so many bytes, even after evictions. */
  readonly requireRoom: (bytes: number) => Promise<unknown>;
  /** Creates a cache that only this replica has. It has the timing of the shared cache, unless that is overridden. */
  readonly createLocalCache: (timing?: { deadlineMs: number; patienceMs: number }) => MetadataCache;
  readonly packer: Packer;
  /** Is awaited before a stored package is served. Removes one that an earlier release should not have made. */
  readonly confirmPackage: (path: string) => Promise<void>;
  readonly secrets: SecretPaths;
  /** The worker threads that parse configuration files while a client waits. */
  readonly parsers: Workers;
  /** Parses the files that clients send, in threads that no `init` waits for. */
  readonly backgroundParsers: Workers;
  /** Computes the `h1:` hash of an open archive in a worker thread. Resolves to '' if the file is not a zip. */
  readonly hashZip: (descriptor: number) => Promise<string>;
}

/** What `doctor` works with. All of it exists without a server, and while the store is down. */
export interface DoctorParts {
  readonly config: Config;
  readonly upstreamClient: UpstreamClient;
  readonly upstreams: Upstreams;
  readonly stateStore: StateStore;
  /** Lists a module with all rules applied. Undefined when `doctor` runs without a server. */
  readonly listOffered?: (address: string) => Promise<{ value: Offer }>;
  /** Returns what the page of a module's version shows. Undefined when `doctor` runs without a server. */
  readonly describeModule?: (module: Module, version: Version) => Promise<ModuleDetails>;
}

/** An artifact is `damaged` when its bytes are wrong, and `unverified` when it has no valid hash file. */
export type Damage = 'damaged' | 'unverified';

/** What `verify` expects of an artifact. */
export interface Expected {
  /** In hexadecimal; undefined when the store has no record of it. */
  readonly sha256: string | undefined;
  readonly isHashValid: boolean;
}

/** The `readExpected` of a kind whose hash files hold the SHA-256. */
export async function readExpectedFromHashFile(_file: StoredFile, hashFile: string | undefined): Promise<Expected> {
  return { sha256: hashFile, isHashValid: hashFile !== undefined };
}

/** Opens the content of a kind with versions by its address, for the web UI, the dates and background refreshes. */
export interface Versioned<M extends Mirrored = Mirrored> {
  /** Returns the address in its usual spelling; undefined when it is of another kind. @throws INVALID_ADDRESS */
  identify(text: string): string | undefined;
  /** @throws a refusal of the policy */
  open(address: string, view: View): M;
}

/** One kind of content in a running server. Operations use this interface instead of a branch for each kind. */
export interface Kind {
  readonly stored: StoredFiles;
  /** The files that were published here, which are kept apart from the cache, in `KindClass.ownLayout`. */
  readonly ownStored?: StoredFiles;
  /** The URL patterns that identify the requests of its protocols, for metrics and error responses. */
  readonly doors: readonly Door[];
  /** Undefined for a kind without versions. */
  readonly versioned: Versioned | undefined;
  /** Returns the protocols in which clients get this kind, by the path that each is mounted at. */
  protocols(access: Access): Record<string, Router>;
  /** Returns the routes of the admin API that this kind's `Transfer` calls for `export` and `import`. */
  adminRoutes(): Route[];
  /**
   * For `verify`.
   * @param hashFile the text of the artifact's hash file; undefined when it has none
   * @param actual the SHA-256 that the artifact has
   * @throws INTEGRITY when the records of the artifact disagree, so that it must stay as it is
   */
  readExpected(file: StoredFile, hashFile: string | undefined, actual: string): Promise<Expected>;
  /** Replaces an artifact, and keeps a damaged one in `damaged/`. @throws why it cannot be fetched again */
  repair(file: StoredFile, damage: Damage): Promise<void>;
  /** Lists what `status` should report about the content of this kind. */
  listWarnings?(): Promise<string[]>;
  start?(background: Background): void;
  close?(): Promise<void>;
}

/** Removes the hash file of an artifact, so that it counts as not stored. Moves a damaged artifact to `damaged/`. */
export async function prepareRepair({ catalog }: SharedParts, file: StoredFile, damage: Damage): Promise<void> {
  await catalog.remove(file.hashPath);
  if (damage === 'damaged') await catalog.setAside(file.path);
}

export function listStores({ stored, ownStored }: Kind): StoredFiles[] {
  return ownStored ? [stored, ownStored] : [stored];
}

/** What is known of a kind without a server. These are the static members of its class. */
export interface KindClass {
  readonly layout: Layout;
  readonly ownLayout?: Layout;
  /**
   * Lists the URLs that are configured to replace hosts that only this kind uses. Their paths are kept out of
   * messages, and the blocks of those that are Larders are followed.
   */
  listReplacementUrls?(config: Config, variables: NodeJS.ProcessEnv): ReplacementUrl[];
  /** Whether a target of `doctor` is for `examinations` alone. All others are read as addresses at registries. */
  ownsTarget?(target: string): boolean;
  /**
   * Lists the checks of the hosts that only this kind uses.
   * @param targets the addresses and URLs that the operator has named, of all kinds
   * @throws INVALID_ADDRESS
   */
  examinations(parts: DoctorParts, targets: readonly string[]): Examination[];
}
