import type { Version } from '../../../address/version.ts';
import { hasCode, LarderError } from '../../../common/errors.ts';
import type { Workspace } from '../../../upstream/archives/module-packer.ts';
import type { Layout } from '../../../upstream/archives/repack.ts';
import type { ModulePackage } from '../../../upstream/registry/module-source.ts';
import type { ListedVersion } from '../../../upstream/registry/version-list.ts';
import { ModuleAtRegistry, type OriginParts } from '../origin.ts';
import type { BoundLocation } from '../record.ts';
import type { CarriedBindings } from './carried-bindings.ts';

/** An own module that comes from another Larder. Each version is bound to the commit that this Larder names first. */
export class ModuleAtLarder extends ModuleAtRegistry<OriginParts & { readonly bindings: CarriedBindings }> {
  /** A Larder of 0.4 names no commit. @throws INTEGRITY when the version is bound to another commit here */
  override async location(listed: Pick<ListedVersion, 'version' | 'published'>): Promise<BoundLocation> {
    const { address, upstream } = this;
    const location = await this.askLocation(listed);
    if (location.binding && 'subdir' in location) {
      const binding = { ...location.binding, directory: location.subdir };
      await this.parts.bindings.keep(address, listed.version, binding, `at ${upstream.hostname}`);
    }
    return location;
  }

  /** Requests the commit again, because the location may be older than a `purge --rebind` at the other Larder. */
  override async fetchFiles(
    location: ModulePackage & BoundLocation,
    workspace: Workspace,
    version: Version,
  ): Promise<Layout> {
    const confirm = async (): Promise<void> => {
      const { binding } = await this.location({ version, published: version });
      if (!binding || binding.commit === location.binding?.commit) return;
      throw new LarderError('NOT_FOUND', `the location of ${this.address} ${version} is outdated`, {
        hint: 'try again',
      });
    };
    const layout = await super.fetchFiles(location, workspace, version).catch(async (error) => {
      if (hasCode(error, 'INTEGRITY')) await confirm(); // its error names the commits, and not only the checksum
      throw error;
    });
    await confirm();
    return layout;
  }
}
