import { randomUUID } from 'node:crypto';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Router } from 'express';
import { Module } from '../../address/address.ts';
import { SingleFlight } from '../../async.ts';
import { type Access, clientOf } from '../../http/access.ts';
import type { Door } from '../../http/door.ts';
import { urlsOfService } from '../../http/door.ts';
import { openForRequest } from '../../http/open.ts';
import type { Route } from '../../http/route.ts';
import { transferPartsOf } from '../../http/transfer.ts';
import type { View } from '../../mirror/view.ts';
import { OPERATOR } from '../../policy/client.ts';
import { storing } from '../../storage/files.ts';
import type { StoredFile } from '../../storage/stored-files.ts';
import type { Examination } from '../../upstream/examination.ts';
import type { Damage, Expected, Kind, SharedParts, Versioned } from '../kind.ts';
import { Readmes } from './details.ts';
import { moduleLayout, parseModulePath } from './layout.ts';
import type { ModuleParts } from './mirrored-module.ts';
import { MirroredModule } from './mirrored-module.ts';
import { ModuleAtRegistry } from './origin.ts';
import type { OpenModule } from './params.ts';
import { moduleRegistry } from './registry-protocol.ts';
import { StoredPackages } from './stored-packages.ts';
import { moduleTransferRoutes } from './transfer-routes.ts';
import { moduleUploadRoutes } from './upload-routes.ts';

/** Modules of registries. Each version is served as a package that the mirror makes from its source. */
export class Modules implements Kind {
  static readonly layout = moduleLayout;
  static readonly doors: readonly Door[] = [{ label: 'modules', urls: urlsOfService('modules') }];

  /** Registries have providers too, so `doctor` checks them itself. */
  static examinations(): Examination[] {
    return [];
  }

  readonly stored: StoredPackages;
  readonly versioned: Versioned<MirroredModule> = {
    identify: (text) => (text.split('/').length === 4 ? `${parseModule(text)}` : undefined),
    open: (address, view) => this.open(parseModule(address), view),
  };
  /** Is awaited before a stored package is served, and may remove it. */
  confirmPackage = async (_path: string): Promise<void> => {};
  private readonly parts: SharedParts & ModuleParts;

  constructor(parts: SharedParts) {
    this.stored = new StoredPackages(parts.catalog, parts.files);
    this.parts = {
      ...parts,
      packages: this.stored,
      gitHosts: parts.config.git,
      unsupported: parts.config.modules.unsupported,
      readmes: new Readmes(),
      twinSearches: new SingleFlight(),
      openTwin: (module, view) => this.open(module, { ...view, client: OPERATOR }, view.client?.token),
      confirmPackage: (path) => this.confirmPackage(path),
    };
  }

  /**
   * @param token for a registry with `credentials.forward`
   * @throws NOT_ALLOWED when its registry is not mirrored, or another refusal of the policy
   */
  open(module: Module, view: View, token: string | undefined = view.client?.token): MirroredModule {
    const { parts } = this;
    const origin = new ModuleAtRegistry(parts, parts.upstreams.get(module.hostname, token), module);
    return new MirroredModule(parts, view, moduleLayout, origin, module);
  }

  protocols(access: Access): Record<string, Router> {
    const open: OpenModule = (res, module) =>
      openForRequest(res, this.open(module, this.parts.views.for(clientOf(res))));
    return { '/registry/:hostname/v1/modules/:namespace/:name/:system': moduleRegistry(open, access) };
  }

  adminRoutes(): Route[] {
    const parts = transferPartsOf(this.parts, (module: Module, view) => this.open(module, view));
    return [...moduleTransferRoutes(parts), ...moduleUploadRoutes(parts)];
  }

  async readExpected(_file: StoredFile, hashFile: string | undefined): Promise<Expected> {
    return { sha256: hashFile, isHashValid: hashFile !== undefined };
  }

  async repair(file: StoredFile, damage: Damage): Promise<void> {
    // A package that only lacks its hash may be arriving, and get the hash any moment.
    if (damage === 'damaged') await this.distrust(file);
    const { module, last } = parseModulePath(file.path);
    await (await this.open(module, this.parts.views.forMaintenance()).findPackage(last)).store();
  }

  async listWarnings(): Promise<string[]> {
    return [];
  }

  start(): void {}

  close(): Promise<void> {
    return this.stored.close();
  }

  /**
   * Moves the hash of a module's package to `damaged/`, and copies the package there. Only the hash may be damaged, so the
   * package stays until a download replaces it. Without a hash it is neither listed nor served.
   */
  private async distrust({ path, hashPath }: StoredFile): Promise<void> {
    const { files, catalog, scratch } = this.parts;
    const stored = await files.open(path);
    if (!stored) return;
    const copy = join(scratch, randomUUID());
    try {
      await catalog.setAside(hashPath);
      await storing(() => writeFile(copy, stored.read()));
      await files.add(copy, `damaged/${path}`);
    } finally {
      await Promise.all([stored.close(), rm(copy, { force: true })]);
    }
  }
}

function parseModule(address: string): Module {
  const [hostname = '', namespace = '', name = '', system = ''] = address.split('/');
  return Module.parse(hostname, namespace, name, system);
}
