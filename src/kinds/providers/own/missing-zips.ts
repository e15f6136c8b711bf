import { basename } from 'node:path';

/** The end of the name of an archive or a bare program for one platform, as build tools write it. */
const FOR_PLATFORM =
  /[_-](linux|darwin|macos|osx|windows|\w{3,4}bsd|solaris)[_-](x86_64|[a-z\d]+)(?:_v[\d.]+)?(?:\.(?:zip|exe|gz|t[gx]z|tzst|tar(?:\.\w+)?))?$/;
/** The CLIs know systems and processors only by Go's names. */
const GO_NAMES: Record<string, string> = {
  macos: 'darwin',
  osx: 'darwin',
  x86_64: 'amd64',
  x64: 'amd64',
  aarch64: 'arm64',
  i386: '386',
  armv6: 'arm',
  armv7: 'arm',
};

/**
 * Describes each file that is meant for a platform for which the release has no zip, such as a `.tar.gz`. Leaving it out
 * would lose that platform, because it cannot be added later.
 * @param platforms those that have a zip
 */
export function describeMissingZips(
  paths: readonly string[],
  { type, version }: Record<'type' | 'version', string>,
  platforms: readonly string[],
): string[] {
  return paths.flatMap((path) => {
    const name = basename(path).toLowerCase();
    const [, os, arch = ''] = FOR_PLATFORM.exec(name) ?? [];
    const isOfOtherVersion = /\d\.\d+\.\d/.test(name) && !name.includes(version.toLowerCase());
    if (!os || !name.startsWith(`terraform-provider-${type}`) || isOfOtherVersion) return [];
    const platform = `${GO_NAMES[os] ?? os}_${GO_NAMES[arch] ?? arch}`;
    if (platforms.includes(platform)) return [];
    const wanted = `terraform-provider-${type}_${version}_${platform}.zip`;
    const remedy = name.endsWith('.zip') ? 'rename it' : 'for GoReleaser, set formats: [zip] in archives';
    return `${path}: the CLIs need ${wanted} instead; ${remedy}`;
  });
}
