import * as z from 'zod';
import { archiveName, type Platform, type Provider, parseArchiveName } from '../../address/address.ts';
import { canonicalVersion, type Version } from '../../address/version.ts';
import type { Incoming } from '../../cache/artifact.ts';
import type { HostState } from '../../cache/metadata-cache.ts';
import { hasCode, ignoreNotFound, LarderError } from '../../errors.ts';
import { apiOf, filesOf } from '../../upstream/health.ts';
import type { UpstreamClient } from '../../upstream/http-client.ts';
import { listOf } from '../../upstream/json.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import type { ListedVersion, VersionList } from '../../upstream/version-list.ts';
import type { ProviderOrigin } from './origin.ts';
import { digestsIn, verifyRelease } from './registry.ts';
import type { Release } from './release.ts';

/** Where the list and the files of each CLI are, and what follows SHA256SUMS in the names of its signatures. */
const LAYOUTS = {
  terraform: {
    list: 'https://releases.hashicorp.com/terraform/index.json',
    files: 'https://releases.hashicorp.com/terraform/',
    openpgp: ['.72D7468F.sig', '.sig'], // the second may be by a key that was revoked in 2021
    cosign: [],
  },
  tofu: {
    list: 'https://get.opentofu.org/tofu/api.json',
    files: 'https://github.com/opentofu/opentofu/releases/download/v',
    openpgp: ['.gpgsig'],
    cosign: ['.sig', '.pem'],
  },
};

/** A CLI at its publisher, who has no registry but a list and signed files. */
export class CliPublisher implements ProviderOrigin {
  readonly dates = undefined;
  private readonly layout: (typeof LAYOUTS)[keyof typeof LAYOUTS];
  /** Without `url` in the settings, only the host of the list gets the token. */
  private readonly sendsTokenForFiles: boolean;

  constructor(
    private readonly client: UpstreamClient,
    readonly upstream: Upstream,
    private readonly cli: Provider,
  ) {
    this.layout = LAYOUTS[cli.type === 'tofu' ? 'tofu' : 'terraform'];
    this.sendsTokenForFiles = upstream.url !== undefined;
  }

  get listHost(): HostState {
    return this.client.health.of(apiOf(this.upstream.hostname, 'providers'));
  }

  get releaseHosts(): HostState {
    const { hostname } = this.upstream;
    return this.client.health.of(apiOf(hostname, 'providers'), filesOf(this.cli), filesOf(hostname));
  }

  /** A URL of the host that has the files. */
  get filesUrl(): URL {
    return new URL(this.upstream.url ?? this.layout.files);
  }

  versions(earlier?: VersionList, upstream: Upstream = this.upstream): Promise<VersionList> {
    const parse = (json: Record<string, unknown>): VersionList => {
      const entries = listOf(entry).parse(Object.values(json['versions'] ?? {}));
      const versions = entries.flatMap(({ id, version: published = id, files, builds }) => {
        const version = canonicalVersion(published);
        const names = [...files, ...builds.map(({ filename }) => filename)];
        const platforms = names.flatMap((name) => parseArchiveName(this.cli, name)?.platform ?? []);
        return version && platforms.length > 0 ? [{ version, published, protocols: [], platforms }] : [];
      });
      if (versions.length > 0) return { versions, warnings: [] };
      throw new LarderError(
        'UPSTREAM_INVALID',
        `${upstream.hostname} did not answer with versions of ${this.cli.type}`,
      );
    };
    return this.ask(() => this.client.getList(upstream, this.locate(this.layout.list), earlier, parse));
  }

  release(listed: ListedVersion): Promise<Release> {
    return this.ask(async () => {
      const release = await this.readRelease(listed);
      await this.client.watchTrouble(this.upstream, async () => {
        await verifyRelease(this.upstream, `${this.cli} ${listed.version}`, release);
        checkNames(this.cli, listed.version, release);
      });
      return release;
    });
  }

  async verifyImported(version: Version, release: Release): Promise<void> {
    checkNames(this.cli, version, release);
    await verifyRelease(this.upstream, `${this.cli} ${version}`, release);
  }

  openArchive(listed: ListedVersion, platform: Platform, offset: number, signal: AbortSignal): Promise<Incoming> {
    const url = this.archiveUrl(listed, platform);
    return this.ask(() => this.client.open(this.upstream, url, offset, signal, this.sendsTokenForFiles));
  }

  archiveSize(listed: ListedVersion, platform: Platform): Promise<number> {
    return this.ask(() =>
      this.client.getSize(this.upstream, this.archiveUrl(listed, platform), this.sendsTokenForFiles),
    );
  }

  private async readRelease({ version, published }: ListedVersion): Promise<Release> {
    const { files, openpgp, cosign } = this.layout;
    const read = (suffix: string): Promise<Buffer> => {
      const url = this.locate(`${files}${published}/${this.cli.type}_${published}_SHA256SUMS${suffix}`);
      return this.client.getFile(this.upstream, url, this.sendsTokenForFiles);
    };
    const shasums = `${await read('')}`;
    const signatures: Record<string, string> = {};
    const readSignature = async (suffix: string): Promise<void> => {
      signatures[suffix] = (await read(suffix)).toString('base64');
    };
    await Promise.all([...openpgp, ...cosign].map((suffix) => readSignature(suffix).catch(ignoreNotFound)));
    const signature = openpgp.map((suffix) => signatures[suffix]).find(Boolean);
    const packages: Release['packages'] = {};
    for (const [filename, sha256] of digestsIn(shasums)) {
      const archive = parseArchiveName(this.cli, filename);
      if (archive?.version === version) packages[archive.platform] = { filename, sha256 };
    }
    return { packages, shasums, signature, signatures, protocols: [], signingKeys: { gpg_public_keys: [] } };
  }

  /** The list and the files that it names must exist, so a 404 is the publisher's fault. */
  private ask<T>(question: () => Promise<T>): Promise<T> {
    const { health } = this.client;
    health.relate(apiOf(this.upstream.hostname, 'providers'), this.locate(this.layout.list));
    health.relate(filesOf(this.cli), this.locate(this.layout.files));
    return question().catch((error) => {
      throw hasCode(error, 'NOT_FOUND') ? new LarderError('UPSTREAM_INVALID', error.message) : error;
    });
  }

  private archiveUrl({ version, published }: ListedVersion, platform: Platform): URL {
    return this.locate(`${this.layout.files}${published}/${archiveName({ provider: this.cli, version, platform })}`);
  }

  /** Leads a URL of the publisher to the `url` of the settings, if there is one. */
  private locate(url: string): URL {
    const standIn = this.upstream.url?.replace(/\/+$/, '');
    return new URL(standIn ? url.replace(/^https:\/\/[^/]+/, standIn) : url);
  }
}

/** Checks that the archives belong to this version. The signature alone does not prove that. @throws INTEGRITY */
function checkNames(provider: Provider, version: Version, { packages }: Release): void {
  const platforms = Object.keys(packages);
  const isRight = (platform: Platform) => packages[platform]?.filename === archiveName({ provider, version, platform });
  if (platforms.length > 0 && platforms.every(isRight)) return;
  throw new LarderError('INTEGRITY', `SHA256SUMS of ${provider} ${version} does not list the archives of this version`);
}

/** OpenTofu has `id` and `files`, HashiCorp the others. */
const entry = z.object({
  id: z.string().default(''),
  version: z.string().optional(),
  files: listOf(z.string()).default([]),
  builds: listOf(z.object({ filename: z.string() })).default([]),
});
