import { Module } from '../../../address/address.ts';
import type { Version } from '../../../address/version.ts';
import { LarderError } from '../../../common/errors.ts';
import type { OwnNamespaces } from '../../../policy/rules/own-namespaces.ts';
import type { Content } from '../../../storage/layout.ts';
import {
  type CarriedBinding,
  type ExportedVersion,
  isPrivateVersion,
  type ModuleRelease,
  originIn,
} from '../record.ts';
import { type Bindings, type Bound, describeFiles, type FilesInGit, isSameFiles, rebindCommand } from './bindings.ts';

/**
 * Carries the binding of a version with its package: along a chain, and from export to import. Every mirror that has the
 * namespace keeps it, so a version has the same files everywhere until an operator of that mirror ends the binding.
 * All modules are those from `OwnNamespaces.resolve`, and every method throws STORAGE.
 */
export class CarriedBindings {
  constructor(
    private readonly bindings: Bindings,
    private readonly namespaces: OwnNamespaces,
  ) {}

  /** Returns the bindings of a module; none unless it is in an own namespace. */
  async read(module: Module): Promise<Bound> {
    return this.namespaces.includes(module) ? this.bindings.read(module.path) : {};
  }

  /**
   * Binds a version that comes from another mirror, unless it is bound to the same files already.
   * @param where names the other mirror in the error message, such as `in the export`
   * @throws INTEGRITY when it is bound to other files
   */
  async keep(module: Module, version: Version, binding: CarriedBinding & FilesInGit, where: string): Promise<void> {
    if (!this.namespaces.includes(module)) return;
    const add = (bound: Bound): Bound => ({ [version]: binding, ...bound });
    const here = (await this.read(module))[version] ?? (await this.bindings.update(module.path, add))[version];
    if (here && !isSameFiles(here, binding)) throw conflict(module, version, here, binding, where);
  }

  /**
   * Refuses a version of an export that this mirror must not take. Changes nothing.
   * @param stored the record of the version, if its package is stored
   * @throws NOT_ALLOWED when anonymous clients could read a private module; INTEGRITY when the version has other files here
   */
  async checkImport(
    module: Module,
    version: Version,
    exported: ExportedVersion,
    stored?: ModuleRelease,
  ): Promise<void> {
    if (!this.namespaces.includes(module)) {
      if (!isPrivateVersion(exported)) return;
      throw new LarderError('NOT_ALLOWED', `${module} is an own module, and this mirror would not keep it private`, {
        hint: `set modules.namespaces.${module.namespace.toLowerCase()}.registry to ${module.hostname}`,
      });
    }
    const here = (await this.read(module))[version] ?? (stored && originIn(stored));
    const there = exported.binding && { commit: exported.binding.commit, directory: exported.subdir };
    if (!here) return;
    // An export that names no commit is harmless only if the version is stored, because then nothing is imported.
    const isAcceptable = there ? isSameFiles(here, there) : stored !== undefined;
    if (!isAcceptable) throw conflict(module, version, here, there, 'in the export');
  }

  /** Lists the modules of own namespaces that have bindings. Leaves out those whose bindings cannot be read. */
  async listModules(): Promise<{ module: Module; bound: Bound }[]> {
    if (!this.namespaces.hostname) return [];
    return [...(await this.bindings.readAll()).modules].flatMap(([path, bound]) => {
      const module = Module.at(`${this.namespaces.hostnameOf(path.split('/')[0] ?? '')}/${path}`);
      return this.namespaces.includes(module) ? [{ module, bound }] : [];
    });
  }

  /** Lists the bound versions that come from another Larder. `OwnModules` lists those that this mirror makes. */
  async listBound(): Promise<Content[]> {
    return (await this.listChained()).flatMap(({ module, bound }) =>
      Object.keys(bound).map((version): Content => ({ kind: 'module', address: `${module}`, version })),
    );
  }

  /** Ends the bindings of those versions that come from another Larder. */
  async unbind(versions: readonly Content[]): Promise<void> {
    if (versions.length === 0) return;
    for (const { module } of await this.listChained()) {
      const ending = versions.filter(({ address }) => address === `${module}`).map(({ version }) => version);
      if (ending.length > 0) await this.bindings.remove(module.path, ending);
    }
  }

  private async listChained(): Promise<{ module: Module; bound: Bound }[]> {
    return (await this.listModules()).filter(({ module }) => module.hostname !== this.namespaces.hostname);
  }
}

function conflict(
  module: Module,
  version: Version,
  here: FilesInGit,
  there: FilesInGit | undefined,
  where: string,
): LarderError {
  const other = there ? describeFiles(there) : 'no known commit';
  const message = `${module} ${version} is bound to commit ${describeFiles(here)}, and ${where} to ${other}`;
  const hint = `to accept the files ${where}, run ${rebindCommand(`${module}`, version)} and try again`;
  return new LarderError('INTEGRITY', message, { hint });
}
