import * as z from 'zod';
import { archiveName, parseArchiveName } from '../../address/archive.ts';
import { CLIS, type Cli, HASHICORP, OPENTOFU } from '../../address/cli.ts';
import type { Build } from '../../address/format.ts';
import { canonicalVersion, type Version } from '../../address/version.ts';
import type { Incoming } from '../../cache/artifact.ts';
import { hasCode, ignoreNotFound, LarderError } from '../../common/errors.ts';
import type { UpstreamClient } from '../../upstream/http-client.ts';
import { listOf } from '../../upstream/json.ts';
import type { ListedVersion, VersionList } from '../../upstream/registry/version-list.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import type { ProviderOrigin } from './origin.ts';
import { type ArchiveRequest, digestsIn, verifyRelease } from './registry-client.ts';
import type { Release } from './release.ts';

interface Site {
  readonly list: (name: string) => string;
  /** Returns the URL below which each version has a directory. */
  readonly files: (name: string) => string;
  /** The suffixes of the OpenPGP signatures of SHA256SUMS. The first that exists is verified. */
  readonly openpgp: readonly string[];
  /** The suffixes of the files for cosign, which are passed on to clients and not verified. */
  readonly cosign: readonly string[];
}

const SITES: Record<Cli['hostname'], Site> = {
  [HASHICORP]: {
    list: (name) => `https://${HASHICORP}/${name}/index.json`,
    files: (name) => `https://${HASHICORP}/${name}/`,
    openpgp: ['.72D7468F.sig', '.sig'], // the second may be by a key that was revoked in 2021
    cosign: [],
  },
  [OPENTOFU]: {
    list: (name) => `https://${OPENTOFU}/${name}/api.json`,
    files: () => 'https://github.com/opentofu/opentofu/releases/download/',
    openpgp: ['.gpgsig'],
    cosign: ['.sig', '.pem'],
  },
};

/** The origin of a CLI: a website with a list of versions, and with archives and a signed SHA256SUMS for each. */
export class CliPublisher implements ProviderOrigin {
  readonly dates = undefined;
  private readonly site: Site;
  /** Without `url` in the settings, only the host of the list gets the token. */
  private readonly sendsTokenForFiles: boolean;

  constructor(
    private readonly client: UpstreamClient,
    readonly upstream: Upstream,
    private readonly cli: Cli,
  ) {
    this.site = SITES[cli.hostname];
    this.sendsTokenForFiles = upstream.url !== undefined;
  }

  /** The URL of the list itself. */
  get listHost(): URL {
    return this.locate(this.site.list(this.cli.name));
  }

  get releaseHosts(): readonly URL[] {
    return [this.listHost, this.fileHost];
  }

  get fileHost(): URL {
    return new URL(this.upstream.url ?? this.site.files(this.cli.name));
  }

  versions(earlier?: VersionList, upstream: Upstream = this.upstream): Promise<VersionList> {
    const parse = (json: Record<string, unknown>): VersionList => {
      const entries = listOf(entry).parse(Object.values(json['versions'] ?? {}));
      const versions = entries.flatMap(({ id, version: published = id, files, builds }) => {
        const version = canonicalVersion(published);
        const names = [...files, ...builds.map(({ filename }) => filename)];
        const platforms = names.flatMap((name) => parseArchiveName(this.cli, name)?.build ?? []);
        return version && platforms.length > 0 ? [{ version, published, protocols: [], platforms }] : [];
      });
      if (versions.length > 0) return { versions, warnings: [] };
      throw new LarderError(
        'UPSTREAM_INVALID',
        `${upstream.hostname} did not answer with versions of ${this.cli.name}`,
      );
    };
    const hint = `check that ${this.cli.name} in clis.${HASHICORP}.products is the name of a product`;
    const isProduct = !Object.values(CLIS).includes(this.cli);
    return this.ask(() => this.client.getList(upstream, this.listHost, earlier, parse), isProduct ? hint : undefined);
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

  openArchive(listed: ListedVersion, build: Build, { offset, signal }: ArchiveRequest): Promise<Incoming> {
    const url = this.archiveUrl(listed, build);
    return this.ask(() => this.client.open(this.upstream, url, offset, signal, this.sendsTokenForFiles));
  }

  archiveSize(listed: ListedVersion, build: Build): Promise<number> {
    return this.ask(() => this.client.getSize(this.upstream, this.archiveUrl(listed, build), this.sendsTokenForFiles));
  }

  private async readRelease({ version, published }: ListedVersion): Promise<Release> {
    const { openpgp, cosign } = this.site;
    const read = (suffix: string): Promise<Buffer> => {
      const url = this.fileUrl(published, this.cli.checksumsName(published) + suffix);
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
      const archive = parseArchiveName(this.cli, plainName(filename));
      if (archive?.version === version) packages[archive.build] = { filename, sha256 };
    }
    return { packages, shasums, signature, signatures, protocols: [], signingKeys: { gpg_public_keys: [] } };
  }

  /** Sends a request to the publisher. The list and its files must exist, so a 404 becomes UPSTREAM_INVALID. */
  private ask<T>(question: () => Promise<T>, hintFor404?: string): Promise<T> {
    return question().catch((error) => {
      throw hasCode(error, 'NOT_FOUND')
        ? new LarderError('UPSTREAM_INVALID', error.message, { hint: hintFor404 })
        : error;
    });
  }

  private archiveUrl({ version, published }: ListedVersion, build: Build): URL {
    return this.fileUrl(published, archiveName({ program: this.cli, version, build }));
  }

  private fileUrl(published: string, name: string): URL {
    return this.locate(`${this.site.files(this.cli.name)}${this.cli.directoryOf(published)}/${name}`);
  }

  /** Replaces the host in a URL of the publisher by the `url` of the settings, if there is one. */
  private locate(url: string): URL {
    const replacementUrl = this.upstream.url?.replace(/\/+$/, '');
    return new URL(replacementUrl ? url.replace(/^https:\/\/[^/]+/, replacementUrl) : url);
  }
}

/** Checks that the archives belong to this version. The signature alone does not prove that. @throws INTEGRITY */
function checkNames(cli: Cli, version: Version, { packages }: Release): void {
  const isRight = ([build, { filename }]: [Build, { filename: string }]): boolean =>
    plainName(filename) === archiveName({ program: cli, version, build });
  const archives = Object.entries(packages);
  if (archives.length > 0 && archives.every(isRight)) return;
  throw new LarderError('INTEGRITY', `SHA256SUMS of ${cli} ${version} does not list the archives of this version`);
}

/** Removes the `./` that names have in some SHA256SUMS, such as that of Nomad 0.10.1. */
function plainName(filename: string): string {
  return filename.replace(/^\.\//, '');
}

/** A version in a list. OpenTofu's has `id` and `files`, and HashiCorp's has `version` and `builds`. */
const entry = z.object({
  id: z.string().default(''),
  version: z.string().optional(),
  files: listOf(z.string()).default([]),
  builds: listOf(z.object({ filename: z.string() })).default([]),
});
