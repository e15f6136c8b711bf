import type { Router } from 'express';
import { Module } from '../../address/address.ts';
import { SingleFlight } from '../../common/async.ts';
import type { Background } from '../../common/background.ts';
import { type Access, clientOf } from '../../http/access.ts';
import { type Door, urlsOfService } from '../../http/door.ts';
import { openForRequest } from '../../http/open.ts';
import type { Route } from '../../http/route.ts';
import { transferPartsOf } from '../../http/transfer.ts';
import type { View } from '../../mirror/view.ts';
import { OPERATOR } from '../../policy/identity/client.ts';
import { withLocalCopy } from '../../storage/files.ts';
import type { StoredFile } from '../../storage/stored-files.ts';
import {
  type Damage,
  type Expected,
  type Kind,
  readExpectedFromHashFile,
  type SharedParts,
  type Versioned,
} from '../kind.ts';
import type { Repositories } from '../repositories/repositories.ts';
import { Readmes } from './details.ts';
import { moduleLayout, parseModulePath } from './layout.ts';
import { MirroredModule, type ModuleParts } from './mirrored-module.ts';
import { ModuleAtRegistry, type ModuleOrigin } from './origin.ts';
import { Bindings } from './own/bindings.ts';
import { CarriedBindings } from './own/carried-bindings.ts';
import { ModuleAtLarder } from './own/chained-origin.ts';
import { examineNamespaces } from './own/doctor.ts';
import { OwnModules } from './own/own-modules.ts';
import { refreshRoute } from './own/refresh-route.ts';
import type { OpenModule } from './params.ts';
import { RecordChecks } from './record-checks.ts';
import { moduleRegistry } from './registry-protocol.ts';
import { StoredPackages } from './stored-packages.ts';
import { moduleTransferRoutes } from './transfer-routes.ts';
import { moduleUploadRoutes } from './upload-routes.ts';

/** The limit for each type of warning, so that many moved tags or a failed restore do not flood `status`. */
const MAX_WARNINGS = 20;

/** The modules of registries, and the company's own ones. Each version is served as a package that the mirror makes from its source. */
export class Modules implements Kind {
  static readonly layout = moduleLayout;
  /** Checks only own namespaces. Registries also have providers, so `doctor` checks them itself. */
  static readonly examinations = examineNamespaces;

  readonly doors: readonly Door[] = [{ label: 'modules', urls: urlsOfService('modules') }];
  readonly stored: StoredPackages;
  readonly versioned: Versioned<MirroredModule> = {
    identify: (text) =>
      text.split('/').length === 4 ? `${this.parts.ownNamespaces.resolve(Module.at(text))}` : undefined,
    open: (address, view) => this.open(Module.at(address), view),
  };
  private readonly parts: SharedParts & ModuleParts;
  /** Undefined unless the settings have a namespace with a repository. */
  readonly own: OwnModules | undefined;
  private readonly records: RecordChecks;

  /** @param repositories has the clones that own modules are made from */
  constructor(parts: SharedParts, repositories: Repositories) {
    const { hostname, namespaces } = parts.config.modules;
    const hasOwn = hostname !== null && Object.values(namespaces).some(({ repository }) => repository !== undefined);
    const bindings = new Bindings(parts.stateStore, (namespace) => parts.ownNamespaces.listEarlier(namespace));
    const carried = new CarriedBindings(bindings, parts.ownNamespaces);
    this.own = hasOwn ? new OwnModules(parts, repositories, bindings, hostname) : undefined;
    this.stored = new StoredPackages(parts.catalog, parts.files, this.own ? [this.own, carried] : [carried]);
    this.records = new RecordChecks(this.stored, carried);
    this.parts = {
      ...parts,
      bindings: carried,
      packages: this.stored,
      readmes: new Readmes(),
      twinSearches: new SingleFlight(),
      openTwin: (module, view) => this.open(module, { ...view, client: OPERATOR }, view.client?.token),
    };
  }

  /**
   * Opens a module, under the address that `OwnNamespaces.resolve` gives it.
   * @param token for a registry with `credentials.forward`
   * @throws NOT_ALLOWED when its registry is not mirrored, or another refusal of the policy
   */
  open(asked: Module, view: View, token: string | undefined = view.client?.token): MirroredModule {
    const module = this.parts.ownNamespaces.resolve(asked);
    return new MirroredModule(this.parts, view, moduleLayout, this.originOf(module, view, token), module);
  }

  protocols(access: Access): Record<string, Router> {
    const open: OpenModule = (res, module) =>
      openForRequest(res, this.open(module, this.parts.views.for(clientOf(res))));
    return { '/registry/:hostname/v1/modules/:namespace/:name/:system': moduleRegistry(open, access) };
  }

  adminRoutes(): Route[] {
    const parts = transferPartsOf(this.parts, (module: Module, view) => this.openForTransfer(module, view));
    const refresh = refreshRoute({ ...this.parts, own: this.own, open: (module, view) => this.open(module, view) });
    return [refresh, ...moduleTransferRoutes(parts), ...moduleUploadRoutes(parts)];
  }

  async readExpected(file: StoredFile, hashFile: string | undefined): Promise<Expected> {
    for (const content of file.contents) await this.records.check(content);
    return readExpectedFromHashFile(file, hashFile);
  }

  async repair(file: StoredFile, damage: Damage): Promise<void> {
    // A package without a hash file is left alone: another process may be storing it, and about to write that file.
    if (damage === 'damaged') await this.distrust(file);
    const { module, last } = parseModulePath(file.path);
    await (await this.open(module, this.parts.views.forMaintenance()).findPackage(last)).store();
  }

  async listWarnings(): Promise<string[]> {
    const ofTags = (await this.own?.listWarnings()) ?? [];
    const ofRecords = await this.records.listWarnings();
    return [
      ...shorten(ofTags, (more) => `own modules have ${more} more warnings; see their pages`),
      ...shorten(
        ofRecords,
        (more) => `${more} more records of modules are damaged or disagree with a binding; run larder verify`,
      ),
      ...(await this.stored.describeStranded(this.parts.ownNamespaces)),
      ...this.parts.policy.listWarnings(),
    ];
  }

  start(background: Background): void {
    this.own?.start(background);
  }

  close(): Promise<void> {
    return this.stored.close();
  }

  /** Like `open`, and tells an operator when a module is under an earlier name of an own namespace. */
  private openForTransfer(module: Module, view: View): MirroredModule {
    const { ownNamespaces } = this.parts;
    const error = !ownNamespaces.includes(ownNamespaces.resolve(module)) && ownNamespaces.explainEarlierName(module);
    if (error) throw error;
    return this.open(module, view);
  }

  private originOf(module: Module, { isOptional }: View, token: string | undefined): ModuleOrigin {
    const { parts, own } = this;
    if (module.hostname === own?.hostname) return own.originOf(module);
    const upstream = { ...parts.upstreams.get(module.hostname, token), isOptional };
    if (parts.ownNamespaces.includes(module)) return new ModuleAtLarder(parts, upstream, module);
    return new ModuleAtRegistry(parts, upstream, module);
  }

  /**
   * Moves the hash of a module's package to `damaged/`, and copies the package there. Only the hash may be damaged, so the
   * package stays until a download replaces it. Without a hash it is neither listed nor served.
   */
  private async distrust({ path, hashPath }: StoredFile): Promise<void> {
    const { files, catalog, scratch } = this.parts;
    await catalog.setAside(hashPath);
    const stored = await files.open(path);
    if (stored) await withLocalCopy(stored, scratch, (copy) => files.add(copy, `damaged/${path}`));
  }
}

/** Returns the first warnings, and one sentence for the rest. */
export function shorten(warnings: string[], describeRest: (count: number) => string): string[] {
  const rest = warnings.length - MAX_WARNINGS;
  return rest > 0 ? [...warnings.slice(0, MAX_WARNINGS), describeRest(rest)] : warnings;
}
