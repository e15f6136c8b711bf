import * as z from 'zod';
import { archiveName, type Platform, type Provider, parseArchiveName } from '../../address/address.ts';
import { canonicalVersion, type Version } from '../../address/version.ts';
import { ignoreNotFound, LarderError } from '../../errors.ts';
import { apiOf, filesOf } from '../../upstream/health.ts';
import type { UpstreamClient } from '../../upstream/http-client.ts';
import { listOf } from '../../upstream/json.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import type { ListedVersion } from '../../upstream/version-list.ts';
import { digestsIn, type ProviderSource, type Release, verifyRelease } from './registry.ts';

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

/** Returns a URL of the host that has the files of a CLI. */
export function filesUrl({ url }: Upstream, { type: cli }: Provider): URL {
  return new URL(url ?? LAYOUTS[cli === 'tofu' ? cli : 'terraform'].files);
}

/** Reads the releases of a CLI from its publisher, as if this were a registry. */
export function cliReleases(client: UpstreamClient, upstream: Upstream, address: Provider): ProviderSource {
  const cli = address.type;
  const { list, files, openpgp, cosign } = LAYOUTS[cli === 'tofu' ? cli : 'terraform'];
  const standIn = upstream.url?.replace(/\/+$/, '');
  const locate = (url: string) => new URL(standIn ? url.replace(/^https:\/\/[^/]+/, standIn) : url);
  const hasToken = upstream.url !== undefined; // without `url`, only the host of the list gets the token
  const urlOf = (provider: Provider, { version, published }: ListedVersion, platform: Platform) =>
    locate(`${files}${published}/${archiveName({ provider, version, platform })}`);
  client.health.relate(apiOf(upstream.hostname, 'providers'), locate(list));
  client.health.relate(filesOf(address), locate(files));
  return {
    async versions(provider, earlier) {
      return client.getList(upstream, locate(list), earlier, (json) => {
        const entries = listOf(entry).parse(Object.values(json['versions'] ?? {}));
        const versions = entries.flatMap(({ id, version: published = id, files, builds }) => {
          const version = canonicalVersion(published);
          const names = [...files, ...builds.map(({ filename }) => filename)];
          const platforms = names.flatMap((name) => parseArchiveName(provider, name)?.platform ?? []);
          return version && platforms.length > 0 ? [{ version, published, protocols: [], platforms }] : [];
        });
        if (versions.length > 0) return { versions, warnings: [] };
        throw new LarderError('UPSTREAM_INVALID', `${upstream.hostname} did not answer with versions of ${cli}`);
      });
    },

    async release(provider, { version, published }) {
      const read = (suffix: string) =>
        client.getFile(upstream, locate(`${files}${published}/${cli}_${published}_SHA256SUMS${suffix}`), hasToken);
      const shasums = `${await read('')}`;
      const signatures: Record<string, string> = {};
      const readSignature = async (suffix: string) => {
        signatures[suffix] = (await read(suffix)).toString('base64');
      };
      await Promise.all([...openpgp, ...cosign].map((suffix) => readSignature(suffix).catch(ignoreNotFound)));
      const signature = openpgp.map((suffix) => signatures[suffix]).find(Boolean);
      const packages: Release['packages'] = {};
      for (const [filename, sha256] of digestsIn(shasums)) {
        const archive = parseArchiveName(provider, filename);
        if (archive?.version === version) packages[archive.platform] = { filename, sha256 };
      }
      const release = { packages, shasums, signature, signatures, protocols: [], signingKeys: { gpg_public_keys: [] } };
      await client.watchTrouble(upstream, async () => {
        await verifyRelease(upstream, `${provider} ${version}`, release);
        checkNames(provider, version, release);
      });
      return release;
    },

    async openArchive(provider, listed, platform, offset, signal) {
      return client.open(upstream, urlOf(provider, listed, platform), offset, signal, hasToken);
    },

    async archiveSize(provider, listed, platform) {
      return client.getSize(upstream, urlOf(provider, listed, platform), hasToken);
    },
  };
}

/** Checks that the archives belong to this version. The signature alone does not prove that. @throws INTEGRITY */
export function checkNames(provider: Provider, version: Version, { packages }: Release): void {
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
