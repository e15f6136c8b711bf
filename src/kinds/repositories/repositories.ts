import { randomUUID } from 'node:crypto';
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import type { Router } from 'express';
import type { Background } from '../../common/background.ts';
import { explain } from '../../common/errors.ts';
import type { Access } from '../../http/access.ts';
import type { Door } from '../../http/door.ts';
import type { Route } from '../../http/route.ts';
import type { ReplacementUrl } from '../../mirror/outer-blocks.ts';
import type { View } from '../../mirror/view.ts';
import { OPERATOR } from '../../policy/identity/client.ts';
import { type Config, readToken } from '../../settings/schema.ts';
import type { Summary } from '../../storage/listing.ts';
import { isActingForOwner } from '../../storage/owner.ts';
import { type StoredFile, StoredFiles } from '../../storage/stored-files.ts';
import { LONGEST_GIT_MS } from '../../upstream/git/process.ts';
import { ALL_RIGHTS, gitUpstream } from '../../upstream/git/remote.ts';
import { type Kind, readExpectedFromHashFile, type SharedParts } from '../kind.ts';
import { readTemplates } from '../modules/own/templates.ts';
import { Clones } from './clones.ts';
import { git, sendToGit } from './git-protocol.ts';
import { examineGitHosts, isRepositoryUrl } from './host-checks.ts';
import { addressOfBundle, repositoryLayout } from './layout.ts';
import { MirroredRepository, type RepositoryParts } from './mirrored-repository.ts';
import { repositoryTransferRoutes } from './transfer-routes.ts';

/**
 * How long a client waits for a fetch before the old clone is served. This is longer than for a registry, because the
 * tag that the client wants may be new.
 */
const FETCH_PATIENCE_MS = 10_000;
const CLEAN_EVERY_MS = 3_600_000;

/** Counts bundles instead of directories, because each bundle is a repository and a directory may have several. */
class StoredBundles extends StoredFiles {
  override async countIn(_directory: string, { artifacts }: Summary): Promise<number> {
    return artifacts;
  }
}

/** Git repositories, which clients clone through the mirror. */
export class Repositories implements Kind {
  static readonly layout = repositoryLayout;
  static readonly examinations = examineGitHosts;
  static readonly ownsTarget = isRepositoryUrl;

  static listReplacementUrls({ git: hosts }: Config, variables: NodeJS.ProcessEnv): ReplacementUrl[] {
    return Object.entries(hosts).flatMap(([hostname, settings]): ReplacementUrl[] => {
      const { url } = settings;
      const pathAtLarder = `/git/${hostname}`;
      if (!url) return [];
      if (!url.endsWith(pathAtLarder)) return [{ hostname, url, outer: undefined }];
      const asGit = gitUpstream(variables, hostname, settings, ALL_RIGHTS);
      const upstream = { ...asGit, token: () => readToken(settings, hostname) };
      return [{ hostname, url, outer: { root: url.slice(0, -pathAtLarder.length), upstream } }];
    });
  }

  readonly doors: readonly Door[] = [{ label: 'git', urls: /^\/git\//, sendError: sendToGit }];
  readonly readExpected = readExpectedFromHashFile;
  readonly stored: StoredFiles;
  readonly versioned = undefined;
  readonly clones: Clones;
  /**
   * Set when a command runs as root on another user's store. Git refuses to work in that user's clones, so root makes
   * its own in this directory, and removes them at the end.
   */
  private readonly temporaryRoot: string | undefined;
  private readonly parts: SharedParts & RepositoryParts;

  constructor(parts: SharedParts) {
    const { config, scratch, logger } = parts;
    this.stored = new StoredBundles(repositoryLayout, parts.catalog);
    this.temporaryRoot = isActingForOwner() ? join(scratch, randomUUID()) : undefined;
    this.clones = new Clones(this.temporaryRoot ?? join(config.data, 'git'), scratch, parts, logger);
    const refreshed = parts.createLocalCache({ deadlineMs: LONGEST_GIT_MS, patienceMs: FETCH_PATIENCE_MS });
    const templates = [...readTemplates(config.modules).values()];
    const hasOwnModules = (url: URL): boolean => templates.some((each) => each.findRepository(url)?.host === url.host);
    this.parts = { ...parts, clones: this.clones, refreshed, hasOwnModules };
  }

  /** @throws INVALID_ADDRESS, or a refusal of the policy */
  open(url: URL, view: View): MirroredRepository {
    return new MirroredRepository(this.parts, view, url);
  }

  protocols(access: Access): Record<string, Router> {
    return { '/git/:hostname': git((client, url) => this.open(url, this.parts.views.for(client)), access) };
  }

  adminRoutes(): Route[] {
    return repositoryTransferRoutes((url) => this.open(url, this.parts.views.sealedFor(OPERATOR)), this.clones);
  }

  /**
   * Tries this replica's clone first, and then the git host. Leaves the bundle in place until there is a good one,
   * because replicas remove their clones of a repository whose bundle is gone.
   */
  async repair({ path, hashPath }: StoredFile): Promise<void> {
    const address = addressOfBundle(path);
    const repository = this.open(new URL(`https://${address}`), this.parts.views.forMaintenance());
    try {
      await this.clones.repair(repository.address);
    } catch (withoutHost) {
      await this.parts.catalog.remove(hashPath); // so that exports and imports do not treat the bundle as intact
      await repository.fetchAgain().catch((error) => {
        const advice = `to import it, export ${address} without --since at a mirror that has it`;
        throw new Error(`${explain(error)}; ${explain(withoutHost)}; ${advice}`);
      });
    }
  }

  start(background: Background): void {
    background.every('removing old git clones', CLEAN_EVERY_MS, () => this.clones.clean(), 0);
  }

  async close(): Promise<void> {
    if (this.temporaryRoot) await rm(this.temporaryRoot, { recursive: true, force: true });
  }
}
