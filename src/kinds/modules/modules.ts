import { randomUUID } from 'node:crypto';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { Router } from 'express';
import { Module } from '../../address/address.ts';
import { SingleFlight } from '../../async.ts';
import type { Background } from '../../background.ts';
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
import { type Damage, type Kind, readExpectedFromHashFile, type SharedParts, type Versioned } from '../kind.ts';
import type { Repositories } from '../repositories/repositories.ts';
import { Readmes } from './details.ts';
import { moduleLayout, parseModulePath } from './layout.ts';
import type { ModuleParts } from './mirrored-module.ts';
import { MirroredModule } from './mirrored-module.ts';
import { ModuleAtRegistry } from './origin.ts';
import { Bindings } from './own/bindings.ts';
import { CarriedBindings } from './own/carried-bindings.ts';
import { examineNamespaces } from './own/doctor.ts';
import { OwnModules } from './own/own-modules.ts';
import { refreshRoute } from './own/refresh-route.ts';
import type { OpenModule } from './params.ts';
import { moduleRegistry } from './registry-protocol.ts';
import { StoredPackages } from './stored-packages.ts';
import { moduleTransferRoutes } from './transfer-routes.ts';
import { moduleUploadRoutes } from './upload-routes.ts';

/** The modules of registries, and the company's own ones. Each version is served as a package that the mirror makes from its source. */
export class Modules implements Kind {
  static readonly layout = moduleLayout;
  /** Only of own namespaces. Registries also have providers, so `doctor` checks them itself. */
  static readonly examinations = examineNamespaces;

  readonly doors: readonly Door[] = [{ label: 'modules', urls: urlsOfService('modules') }];
  readonly readExpected = readExpectedFromHashFile;
  readonly stored: StoredPackages;
  readonly versioned: Versioned<MirroredModule> = {
    identify: (text) =>
      text.split('/').length === 4 ? `${this.parts.ownNamespaces.resolve(Module.at(text))}` : undefined,
    open: (address, view) => this.open(Module.at(address), view),
  };
  /** Is awaited before a stored package is served. Removes one that an earlier release should not have made. */
  confirmPackage = async (_path: string): Promise<void> => {};
  private readonly parts: SharedParts & ModuleParts;
  /** Undefined unless the settings have a namespace with a repository. */
  private readonly own: OwnModules | undefined;

  /** @param repositories has the clones that own modules are made from */
  constructor(parts: SharedParts, repositories: Repositories) {
    const { hostname, namespaces } = parts.config.modules;
    const hasOwn = hostname !== null && Object.values(namespaces).some(({ repository }) => repository !== undefined);
    this.own = hasOwn ? new OwnModules(parts, repositories, hostname) : undefined;
    this.stored = new StoredPackages(parts.catalog, parts.files, this.own);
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
   * Opens a module, under the address that `OwnNamespaces.resolve` gives it.
   * @param token for a registry with `credentials.forward`
   * @throws NOT_ALLOWED when its registry is not mirrored, or another refusal of the policy
   */
  open(asked: Module, view: View, token: string | undefined = view.client?.token): MirroredModule {
    const { parts, own } = this;
    const module = parts.ownNamespaces.resolve(asked);
    const origin =
      module.hostname === own?.hostname
        ? own.originOf(module)
        : new ModuleAtRegistry(parts, parts.upstreams.get(module.hostname, token), module);
    return new MirroredModule(parts, view, moduleLayout, origin, module);
  }

  protocols(access: Access): Record<string, Router> {
    const open: OpenModule = (res, module) =>
      openForRequest(res, this.open(module, this.parts.views.for(clientOf(res))));
    return { '/registry/:hostname/v1/modules/:namespace/:name/:system': moduleRegistry(open, access) };
  }

  adminRoutes(): Route[] {
    const parts = transferPartsOf(this.parts, (module: Module, view) => this.open(module, view));
    const view = this.parts.views.forMaintenance();
    const refresh = refreshRoute({
      own: this.own,
      namespaces: this.parts.ownNamespaces,
      isSealed: view.isSealed,
      list: (module) => this.open(module, view).versions(),
      timing: this.parts.timing,
    });
    const bindings = new CarriedBindings(new Bindings(this.parts.stateStore), this.parts.ownNamespaces);
    return [refresh, ...moduleTransferRoutes(parts, bindings), ...moduleUploadRoutes(parts)];
  }

  async repair(file: StoredFile, damage: Damage): Promise<void> {
    // A package without a hash file is left alone: another process may be storing it, and about to write that file.
    if (damage === 'damaged') await this.distrust(file);
    const { module, last } = parseModulePath(file.path);
    await (await this.open(module, this.parts.views.forMaintenance()).findPackage(last)).store();
  }

  async listWarnings(): Promise<string[]> {
    return this.own?.listWarnings() ?? [];
  }

  start(background: Background): void {
    this.own?.start(background);
  }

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
