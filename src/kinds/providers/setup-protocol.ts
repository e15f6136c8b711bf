import { domainToUnicode } from 'node:url';
import express, { type Response, Router } from 'express';
import { type Platform, type Provider, parsePlatform } from '../../address/address.ts';
import { archiveName } from '../../address/archive.ts';
import { parseVersion, type Version } from '../../address/version.ts';
import { explain, LarderError } from '../../common/errors.ts';
import { decodeText } from '../../common/text.ts';
import { clientOf } from '../../http/access.ts';
import { admitToSetup, sendLines } from '../../http/setup.ts';
import type { Client } from '../../policy/identity/client.ts';
import { type LockEntry, readLockFile } from '../../terraform/lock-file.ts';
import { parseProviderAddress } from '../../terraform/sources.ts';
import type { SharedParts } from '../kind.ts';
import type { MirroredProvider } from './mirrored-provider.ts';
import type { Release } from './release.ts';

const MAX_ENTRIES = 200;
const LISTED_PROBLEMS = 5;

/** In the output of `init`: the constraints of a provider, and the URL of the version that it has chosen. */
const FINDING = /^- Finding (?:latest version of (\S+)|(\S+) versions matching "([\w ,.<>=!~+-]*)")\.\.\.$/gm;
const DOWNLOAD = /\/registry\/([^\s/]+)\/v1\/providers\/([^\s/]+\/[^\s/]+)\/([^\s/]+)\/terraform-provider-/g;

type Choice = Pick<LockEntry, 'provider' | 'version' | 'constraints'>;

/**
 * `POST /setup/providers?platform=OS_ARCH` reads one lock file for `--providers` of setup.sh. The response has a line for
 * each provider, in which only the last field has spaces:
 *
 *     link H1 SHA256 URL_PATH PATH   H1 is in hexadecimal, and PATH is below .terraform/providers
 *     unhashed NAME                  the lock file lacks the platform's h1:, so init would refuse a link
 *     skip TEXT                      the provider is refused or unavailable, or a part of the file cannot be read
 *
 * `POST /setup/providers/lock?platform=OS_ARCH` reads the output of an `init` whose downloads have failed, and responds with
 * the blocks of the lock file that this `init` would have written. `init` checks no signature of a provider that is locked
 * and linked, so a provider is left out unless the mirror has verified its signature.
 */
export function setupProviders(
  { config, policy }: Pick<SharedParts, 'config' | 'policy'>,
  openFor: (client: Client, provider: Provider) => MirroredProvider,
): Router {
  const readBody = express.raw({ type: () => true, limit: '1mb' });
  const { hosts } = config.upstreams;
  const forwarded = Object.keys(hosts).filter((hostname) => hosts[hostname]?.credentials.forward);

  /** Returns the lines for all providers. @param onError returns the lines for one that is refused or unavailable */
  async function describeAll<Entry extends Choice>(
    res: Response,
    entries: readonly Entry[],
    describe: (entry: Entry, mirrored: MirroredProvider) => Promise<string | string[]>,
    onError: (entry: Entry, reason: string) => string | string[],
  ): Promise<string[]> {
    if (entries.length > MAX_ENTRIES)
      throw new LarderError('INVALID_REQUEST', `the lock file is over the limit of ${MAX_ENTRIES} providers`);
    const describing = entries.map(async (entry) => {
      const { hostname } = entry.provider;
      // The script has only the token for the mirror, which must not be forwarded.
      if (forwarded.includes(hostname)) return onError(entry, `${hostname} needs your own token`);
      try {
        const mirrored = openFor(clientOf(res), entry.provider);
        await mirrored.confirmAccess();
        return await describe(entry, mirrored);
      } catch (error) {
        if (!(error instanceof LarderError)) throw error;
        return onError(entry, explain(error));
      }
    });
    return (await Promise.all(describing)).flat();
  }

  return Router()
    .post('/', admitToSetup(policy), readBody, async (req, res) => {
      const platform = parsePlatform(`${req.query['platform']}`);
      const { entries, problems } = readLockFile(decodeText(req.body ?? Buffer.alloc(0)));
      const describe = (entry: LockEntry, mirrored: MirroredProvider) => describeEntry(entry, platform, mirrored);
      const skip = ({ provider, version }: Choice, why: string) =>
        `skip ${provider} ${version} is left to init: ${why}`;
      sendLines(res, [
        ...problems.slice(0, LISTED_PROBLEMS).map(({ line, message }) => `skip line ${line}: ${message}`),
        ...(await describeAll(res, entries, describe, skip)),
      ]);
    })
    .post('/lock', admitToSetup(policy), readBody, async (req, res) => {
      const platform = parsePlatform(`${req.query['platform']}`);
      const choices = readChoices(decodeText(req.body ?? Buffer.alloc(0)));
      const lock = (choice: Choice, mirrored: MirroredProvider) => lockChoice(choice, platform, mirrored);
      sendLines(res, await describeAll(res, choices, lock, () => []));
    });
}

/** The CLIs write a hostname in its Unicode form. */
function nameOf({ hostname, path }: Provider): string {
  return `${hostname.replace(/^[\w.-]+/, (name) => domainToUnicode(name))}/${path}`;
}

/** Returns the providers that `init` has tried to download, in the order of a lock file. @throws INVALID_ADDRESS */
function readChoices(output: string): Choice[] {
  const wanted = new Map(Array.from(output.matchAll(FINDING), ([, any, name, text = '']) => [any ?? name, text]));
  const choices = new Map<string, Choice>();
  for (const [, hostname, path, version = ''] of output.matchAll(DOWNLOAD)) {
    const provider = parseProviderAddress(`${hostname}/${path}`);
    const constraints = wanted.get(nameOf(provider)) ?? wanted.get(provider.path); // without the CLI's default registry
    if (constraints !== undefined)
      choices.set(`${provider}`, { provider, version: parseVersion(version), constraints });
  }
  return [...choices.values()].sort((a, b) => (`${a.provider}` < `${b.provider}` ? -1 : 1));
}

/** Returns the lines of a provider's block, with the hashes that `init` records: one `h1:`, and all of SHA256SUMS. */
async function lockChoice(choice: Choice, platform: Platform, mirrored: MirroredProvider): Promise<string[]> {
  const { provider, version, constraints } = choice;
  const { value: release } = await mirrored.release(version, platform);
  const { shasums, signingKeys } = release.packages[platform]?.checksums ?? release;
  if (mirrored.upstream.signatures === 'ignore' || signingKeys.gpg_public_keys.length === 0) return [];
  const { h1 } = await storeArchive(mirrored, release, version, platform);
  const checksums = new Set(shasums.match(/^[0-9a-f]{64}(?=\s)/gm)?.sort());
  return [
    '',
    `provider "${nameOf(provider)}" {`,
    ...(constraints
      ? [`  version     = "${version}"`, `  constraints = "${constraints}"`]
      : [`  version = "${version}"`]),
    '  hashes = [',
    `    "${h1}",`,
    ...Array.from(checksums, (checksum) => `    "zh:${checksum}",`),
    '  ]',
    '}',
  ];
}

/**
 * Stores an archive, to learn the `h1:` hash from its bytes. The script names the unpacked files by that hash, so with the
 * registry's unsigned claim one provider could take the place of another.
 */
async function storeArchive(
  mirrored: MirroredProvider,
  release: Release,
  version: Version,
  platform: Platform,
): Promise<{ h1: string; sha256: string | undefined }> {
  const archive = await mirrored.findArchive(version, platform);
  await archive.store();
  const h1 = await mirrored.readH1(version, platform);
  if (!h1) throw new LarderError('STORAGE', 'the mirror cannot read the h1: hash of its archive');
  const published = release.packages[platform]?.h1 ?? h1;
  if (published !== h1)
    throw new LarderError('INTEGRITY', `its registry publishes the hash ${published}, but its archive has ${h1}`);
  return { h1, sha256: archive.sha256 };
}

async function describeEntry(
  entry: LockEntry,
  platform: Platform,
  mirrored: MirroredProvider,
): Promise<string | string[]> {
  const { provider, version, hashes } = entry;
  const release = await mirrored.release(version, platform); // applies the rules, blocks and the cooldown
  const unhashed = `unhashed ${provider} ${version}`;
  if (!hashes.some((hash) => hash.startsWith('h1:'))) return unhashed;

  const { h1, sha256 } = await storeArchive(mirrored, release.value, version, platform);
  if (!hashes.includes(h1)) {
    if (hashes.includes(`zh:${sha256}`)) return unhashed;
    return [
      `skip ${provider} ${version} will fail in init: none of its hashes in the lock file is for ${platform}`,
      unhashed,
    ];
  }

  const digest = Buffer.from(h1.slice('h1:'.length), 'base64').toString('hex');
  const url = encodeURI(`/providers/${provider}/${archiveName({ program: provider, version, build: platform })}`);
  return `link ${digest} ${sha256} ${url} ${nameOf(provider)}/${version}/${platform}`;
}
