import type { Provider } from '../../../address/address.ts';
import type { Build } from '../../../address/format.ts';
import type { Version } from '../../../address/version.ts';
import { LarderError } from '../../../errors.ts';
import type { Upstream } from '../../../upstream/upstream.ts';
import type { ListedVersion, VersionList } from '../../../upstream/version-list.ts';
import type { ProviderOrigin } from '../origin.ts';
import { verifyRelease } from '../registry.ts';
import type { Release } from '../release.ts';

/** The origin of a provider that is published at this mirror. It asks nobody: what the store lacks cannot be had. */
export class PublishedOrigin implements ProviderOrigin {
  readonly upstream: Upstream;
  readonly listHost: URL;
  readonly releaseHosts = [];
  readonly fileHost = undefined;
  readonly dates = undefined;

  constructor(private readonly provider: Provider) {
    this.listHost = new URL(`https://${provider.hostname}`);
    this.upstream = {
      hostname: provider.hostname,
      token: async () => undefined,
      forwardsToken: false,
      certificates: () => ({ ca: undefined, cert: undefined, key: undefined }),
      privateNetwork: false,
      signatures: 'require',
    };
  }

  async versions(): Promise<VersionList> {
    throw new LarderError('NOT_FOUND', `no version of ${this.provider} has been published`);
  }

  async release({ version }: ListedVersion): Promise<Release> {
    throw new LarderError('NOT_FOUND', `${this.provider} ${version} has not been published`);
  }

  async verifyImported(version: Version, release: Release): Promise<void> {
    const name = `${this.provider} ${version}`;
    if (release.signature) return verifyRelease(this.upstream, name, release);
    throw new LarderError('INTEGRITY', `${name} is an own provider and not signed`, { hint: 'use larder publish' });
  }

  async openArchive({ version }: ListedVersion, build: Build): Promise<never> {
    const message = `the store has no intact archive of ${this.provider} ${version} for ${build}`;
    throw new LarderError('INTEGRITY', message, { hint: RESTORE_HINT });
  }

  archiveSize(listed: ListedVersion, build: Build): Promise<number> {
    return this.openArchive(listed, build);
  }
}

export const RESTORE_HINT = 'publish or import the same files again, or restore own-providers/ from a backup';
