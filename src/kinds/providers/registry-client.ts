import { readFile } from 'node:fs/promises';
import * as z from 'zod';
import type { Platform, Provider } from '../../address/address.ts';
import { canonicalVersion } from '../../address/version.ts';
import { within } from '../../common/async.ts';
import { hasCode, ignoreNotFound, LarderError } from '../../common/errors.ts';
import { decodeText } from '../../common/text.ts';
import type { RegistryHosts } from '../../mirror/registry-hosts.ts';
import type { UpstreamClient } from '../../upstream/http-client.ts';
import { anyCase, listOf } from '../../upstream/json.ts';
import { verifySignature } from '../../upstream/registry/signature.ts';
import { inEitherSpelling, type ListedVersion, type VersionList } from '../../upstream/registry/version-list.ts';
import { isOwnFile, type Upstream } from '../../upstream/upstream.ts';
import type { Checksums, Release } from './release.ts';

export interface ArchiveRequest {
  readonly offset: number;
  readonly signal: AbortSignal;
  /** How long to wait for the URL of the archive. A later response is kept for the next try. */
  readonly waitMs: number;
}

/**
 * The provider registry protocol, as a client of one registry, for one provider.
 * @see https://opentofu.org/docs/internals/provider-registry-protocol/
 */
export class ProviderRegistryClient {
  /** @param base the URL of the registry's service `providers.v1` */
  constructor(
    private readonly client: UpstreamClient,
    private readonly upstream: Upstream,
    private readonly base: string,
    private readonly hosts: RegistryHosts,
    private readonly provider: Provider,
  ) {}

  /**
   * Reads a release from one package document, SHA256SUMS and its signature. Reads the documents of other platforms
   * only when the names in SHA256SUMS do not tell which archives are theirs.
   * @throws NOT_FOUND when there is no package; INTEGRITY when digests or signature do not match
   */
  async release(listed: ListedVersion): Promise<Release> {
    const name = `${this.provider} ${listed.version}`;
    checkPlatforms(name, listed.platforms);
    const document = await this.anyPackage(listed);
    this.noteFileHost(document);
    const checksums = await this.checksums(name, document);
    const digests = listedIn(checksums.shasums);
    const packages = packagesOf(document, digests);
    checkPlatforms(name, Object.keys(packages));
    const release: Release = {
      packages,
      ...checksums,
      protocols: document.protocols,
      registryHashes: document.packages,
    };
    const findPackages = async (platform: Platform): Promise<Release['packages']> => {
      const other = await this.package(listed, platform);
      const found = packagesOf(other, digests);
      checkPlatforms(name, Object.keys(found));
      if (found[platform]) return found;
      const own = await this.checksums(name, other);
      return { [platform]: { filename: other.filename, sha256: other.shasum, checksums: own } };
    };
    const missing = listed.platforms.filter((platform) => !packages[platform]);
    const results = await Promise.allSettled(missing.map(findPackages));
    for (const [index, result] of results.entries()) {
      if (result.status === 'fulfilled') Object.assign(packages, result.value);
      else if (!hasCode(result.reason, 'NOT_FOUND'))
        release.unanswered = { ...release.unanswered, [`${missing[index]}`]: result.reason.message };
    }
    return release;
  }

  /** Fetches and verifies the SHA256SUMS of a package document. @throws INTEGRITY */
  private checksums(name: string, document: PackageDocument): Promise<Checksums> {
    return this.client.watchTrouble(this.upstream, async () => {
      const keys = document.signing_keys?.gpg_public_keys ?? [];
      const [shasums, signature] = await Promise.all([
        this.optionalFile(document, document.shasums_url),
        this.optionalFile(document, document.shasums_signature_url),
      ]);
      await verifyShasums(this.upstream, name, keys, shasums, signature);
      const text = shasums?.toString() ?? '';
      if (packagesOf(document, listedIn(text))[document.platform])
        return { shasums: text, signature: signature?.toString('base64'), signingKeys: { gpg_public_keys: keys } };
      const said = `SHA256SUMS of ${name} does not list ${document.filename} with the SHA-256 that its registry gives`;
      throw new LarderError('INTEGRITY', said);
    });
  }

  /** Starts the download of an archive. Requests its URL from the registry again if that has expired. */
  async openArchive(listed: ListedVersion, platform: Platform, request: ArchiveRequest) {
    const { offset, signal, waitMs } = request;
    const message = `the registry takes too long to answer for ${this.provider} ${listed.version}`;
    const tooLate = (): LarderError => new LarderError('UPSTREAM_UNREACHABLE', message);
    const open = async (maxAgeMs: number) => {
      const document = await within(waitMs, this.package(listed, platform, maxAgeMs), tooLate);
      this.noteFileHost(document);
      const { url, needsToken } = this.archiveOf(document);
      return this.client.open(this.upstream, url, offset, signal, needsToken);
    };
    return open(RECENT_MS).catch((error) => {
      if (hasCode(error, 'UPSTREAM_REFUSED', 'NOT_FOUND')) return open(0);
      throw error;
    });
  }

  /** Requests the size of an archive in bytes from its host. */
  async archiveSize(listed: ListedVersion, platform: Platform): Promise<number> {
    const { url, needsToken } = this.archiveOf(await this.package(listed, platform, RECENT_MS));
    return this.client.getSize(this.upstream, url, needsToken);
  }

  /** Returns where an archive is, and whether it has to be requested with the registry's token. */
  private archiveOf(document: PackageDocument): { url: URL; needsToken: boolean } {
    const url = this.client.resolveUrl(document.download_url, document.url);
    return { url, needsToken: document.use_mirror_credentials && isOwnFile(this.upstream, new URL(this.base), url) };
  }

  /** Returns the first package document that can be read. A listed platform may have none, or its request may fail. */
  private async anyPackage(listed: ListedVersion): Promise<PackageDocument> {
    const { platforms } = listed;
    const likely = LIKELY_PLATFORMS.filter((platform) => platforms.length === 0 || platforms.includes(platform));
    let problem = new LarderError(
      'NOT_FOUND',
      `${this.upstream.hostname} has no package of ${this.provider} ${listed.version}`,
    );
    let failures = 0;
    for (const platform of new Set([...likely, ...platforms])) {
      try {
        return await this.package(listed, platform);
      } catch (error) {
        if (!hasCode(error, 'NOT_FOUND', 'UPSTREAM_REFUSED', 'UPSTREAM_INVALID', 'UPSTREAM_UNREACHABLE')) throw error;
        if (error.code === 'UPSTREAM_UNREACHABLE') failures += 1;
        if (error.isHostDown || failures === MAX_FAILED_PLATFORMS) throw error;
        if (error.code !== 'NOT_FOUND') problem = error;
      }
    }
    throw problem;
  }

  private async package(listed: ListedVersion, platform: Platform, maxAgeMs = 0): Promise<PackageDocument> {
    const { path } = this.provider;
    const { json, url } = await inEitherSpelling(listed, (version) => {
      const document = new URL(`${path}/${version}/download/${platform.replace('_', '/')}`, this.base);
      return this.client.getJson(this.upstream, document, maxAgeMs);
    });
    const { published } = listed;
    const parsed = anyCase(packageDocument).safeParse(json);
    if (!parsed.success) throw this.invalid(`a complete package document for ${path} ${published} ${platform}`);
    const { os, arch } = parsed.data;
    if (os && arch && `${os}_${arch}` !== platform)
      throw this.invalid(`the package of ${path} ${published} for ${platform}, but with that of another platform`);
    return { ...parsed.data, platform, url };
  }

  private noteFileHost({ download_url, url }: PackageDocument): void {
    const files = URL.parse(download_url, url.href);
    if (files) this.hosts.noteFiles(this.provider, files);
  }

  private async optionalFile({ url }: PackageDocument, location: string | null | undefined) {
    if (!location) return undefined;
    return this.client.getFile(this.upstream, this.client.resolveUrl(location, url)).catch(ignoreNotFound);
  }

  private invalid(what: string): LarderError {
    return this.client.invalid(this.upstream, `${this.upstream.hostname} did not answer with ${what}`);
  }
}

/** Reads a registry's response with the versions of a provider. Returns undefined if it is no such list. */
export function parseVersions(json: unknown): VersionList | undefined {
  const { data } = anyCase(versionsDocument).safeParse(json);
  if (!data) return undefined;
  const versions = data.versions.flatMap((entry) => {
    const version = canonicalVersion(entry.version);
    if (version === undefined) return []; // the CLIs also skip a version that they cannot read
    const platforms = entry.platforms.map(({ os, arch }) => `${os}_${arch}`);
    return [{ version, published: entry.version, protocols: entry.protocols, platforms }];
  });
  return { versions, warnings: data.warnings };
}

/**
 * Verifies a release that does not come from its registry.
 * @throws INTEGRITY when its digests are not those of SHA256SUMS, or the signature is not valid
 */
export async function verifyRelease(upstream: Upstream, name: string, release: Release): Promise<void> {
  const packages = Object.values(release.packages);
  const sharing = packages.filter(({ checksums }) => !checksums);
  await verifyPackages(upstream, name, release, sharing);
  for (const each of packages) if (each.checksums) await verifyPackages(upstream, name, each.checksums, [each]);
}

async function verifyPackages(
  upstream: Upstream,
  name: string,
  { shasums, signature, signingKeys }: Checksums,
  packages: readonly Release['packages'][Platform][],
): Promise<void> {
  const known = upstream.key && decodeText(await readFile(upstream.key)); // a configured key wins over keys in the release
  const keys = known ? [{ ascii_armor: known }] : signingKeys.gpg_public_keys;
  const signed = signature === undefined ? undefined : Buffer.from(signature, 'base64');
  await verifyShasums(upstream, name, keys, Buffer.from(shasums), signed);
  const digests = digestsIn(shasums);
  const wrong = packages.find(({ filename, sha256 }) => digests.get(filename) !== sha256);
  if (wrong && shasums !== '')
    throw new LarderError('INTEGRITY', `SHA256SUMS of ${name} does not list ${wrong.filename} with its SHA-256`);
}

/** Verifies the signature of SHA256SUMS as configured for its registry. @throws INTEGRITY, UPSTREAM_INVALID */
async function verifyShasums(
  { hostname, signatures }: Upstream,
  name: string,
  keys: Release['signingKeys']['gpg_public_keys'],
  shasums: Buffer | undefined,
  signature: Buffer | undefined,
): Promise<void> {
  if (signatures === 'require' && keys.length === 0) {
    throw new LarderError(
      'INTEGRITY',
      `${name} is not signed, and its registry is configured with signatures: require`,
    );
  }
  if (signatures === 'ignore' || keys.length === 0) return;
  if (!shasums || !signature)
    throw new LarderError('UPSTREAM_INVALID', `${hostname} did not answer with SHA256SUMS and a signature for ${name}`);
  const armored = keys.map((key) => key.ascii_armor);
  await verifySignature(name, shasums, signature, armored);
}

/** Reads SHA256SUMS: the digests by file name. The first line for a name counts, as for the CLIs. */
export function digestsIn(shasums: string): Map<string, string> {
  const digests = new Map<string, string>();
  for (const [, sha256 = '', name = ''] of shasums.matchAll(/^[ \t]*([0-9a-f]{64})[ \t]+\*?(\S+)/gim))
    if (!digests.has(name)) digests.set(name, sha256.toLowerCase());
  return digests;
}

/** Like `digestsIn`, but returns undefined for a release without SHA256SUMS. */
function listedIn(shasums: string): ReadonlyMap<string, string> | undefined {
  return shasums === '' ? undefined : digestsIn(shasums);
}

/** Each platform may cost a request. Go builds for fewer than 50. */
export const MAX_PLATFORMS = 100;

/** @throws UPSTREAM_INVALID */
function checkPlatforms(name: string, platforms: readonly string[]): void {
  if (platforms.length > MAX_PLATFORMS)
    throw new LarderError('UPSTREAM_INVALID', `${name} has more than ${MAX_PLATFORMS} platforms`);
}

/** After so many package documents have failed with 5xx, the registry counts as down and no more are requested. */
const MAX_FAILED_PLATFORMS = 3;

/** How long a package document is reused for a download. It has usually just been fetched for the release. */
const RECENT_MS = 30_000;

/** The package documents of these platforms are requested first, because a download probably needs one of them next. */
const LIKELY_PLATFORMS = ['linux_amd64', 'linux_arm64', 'darwin_arm64', 'windows_amd64'];

const listedVersion = z.object({
  version: z.string(),
  protocols: listOf(z.string()).catch([]),
  platforms: listOf(z.object({ os: z.string(), arch: z.string() })).catch([]),
});
const versionsDocument = z.object({
  versions: listOf(listedVersion),
  warnings: listOf(z.string()).catch([]),
});

const packageDocument = z.object({
  os: z.string().nullish(),
  arch: z.string().nullish(),
  filename: z.string(),
  download_url: z.string().min(1),
  use_mirror_credentials: z.boolean().catch(false),
  shasum: z
    .string()
    .regex(/^[0-9a-f]{64}$/i)
    .toLowerCase(),
  shasums_url: z.string().nullish(),
  shasums_signature_url: z.string().nullish(),
  protocols: listOf(z.string()).catch([]),
  signing_keys: z.object({ gpg_public_keys: listOf(z.looseObject({ ascii_armor: z.string() })).catch([]) }).nullish(),
  packages: z
    .record(z.string(), z.looseObject({ hashes: z.array(z.string()) }))
    .optional()
    .catch(undefined),
});

/** A registry's response for one platform, and its URL, against which the relative URLs in it are resolved. */
type PackageDocument = z.infer<typeof packageDocument> & { readonly platform: Platform; readonly url: URL };

/**
 * Returns the packages of all platforms whose archives are named like that of the document. Returns none when
 * SHA256SUMS and the document do not agree.
 */
function packagesOf(document: PackageDocument, digests: ReadonlyMap<string, string> | undefined): Release['packages'] {
  const { platform, filename, shasum, packages } = document;
  if (digests && digests.get(filename) !== shasum) return {};
  const found: Release['packages'] = { [platform]: { filename, sha256: shasum } };
  const [prefix = ''] = filename.split(`${platform}.zip`);
  for (const [name, sha256] of digests ?? []) {
    const [, other] = name.startsWith(prefix)
      ? (/^([a-z0-9]+_[a-z0-9]+)\.zip$/.exec(name.slice(prefix.length)) ?? [])
      : [];
    if (other === undefined) continue;
    const published = packages?.[other];
    const same = published?.hashes.includes(`zh:${sha256}`) ? published : undefined;
    const h1 = same?.hashes.find((hash) => hash.startsWith('h1:'));
    found[other] = { filename: name, sha256, h1, size: Number(same?.['package_size']) || undefined };
  }
  return found;
}
