import type { Module } from '../../../address/address.ts';
import type { Version } from '../../../address/version.ts';
import { LarderError } from '../../../errors.ts';
import type { OwnNamespaces } from '../../../policy/own-namespaces.ts';
import type { ExportedVersion } from '../record.ts';
import { type Bindings, importConflict, shortCommit } from './bindings.ts';

/**
 * Carries the binding of a version with its package, from export to import. A mirror that has the namespace from another
 * Larder keeps it too, for its own exports and in case it is given access to git.
 */
export class CarriedBindings {
  constructor(
    private readonly bindings: Bindings,
    private readonly namespaces: OwnNamespaces,
  ) {}

  /** @param module from `OwnNamespaces.resolve` @throws STORAGE */
  async export(module: Module, version: Version): Promise<ExportedVersion['binding']> {
    const binding = this.namespaces.includes(module) && (await this.bindings.read(module.path))[version];
    return binding ? { tag: binding.tag, commit: binding.commit, date: binding.date } : undefined;
  }

  /**
   * @throws NOT_ALLOWED when the namespace is not configured here, so that anonymous clients could read the module; INTEGRITY when
   * it makes the version from git, and has bound it to other files; STORAGE
   */
  async import(module: Module, version: Version, { binding, subdir: directory }: ExportedVersion): Promise<void> {
    if (!binding) return;
    if (!this.namespaces.includes(module)) {
      throw new LarderError('NOT_ALLOWED', `${module} is an own module, and this mirror would not keep it private`, {
        hint: `set modules.namespaces.${module.namespace}.registry to ${module.hostname}`,
      });
    }
    await this.bindings.update(module.path, (bound) => {
      const own = module.hostname === this.namespaces.hostname ? bound[version] : undefined;
      if (!own) return { ...bound, [version]: { ...binding, directory } };
      if (own.commit === binding.commit && own.directory === directory) return bound;
      const here = `${shortCommit(own.commit)} ${own.directory}`.trim();
      const there = `${shortCommit(binding.commit)} ${directory}`.trim();
      throw importConflict(`${module}`, version, here, there);
    });
  }
}
