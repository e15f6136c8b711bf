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
import { DEFAULT_HOSTS, parseProviderAddress } from '../../terraform/sources.ts';
import type { SharedParts } from '../kind.ts';
import type { MirroredProvider } from './mirrored-provider.ts';
import type { Release } from './release.ts';

const MAX_ENTRIES = 200;
const LISTED_PROBLEMS = 5;

/** In the output of `init`: the constraints of a provider, and the URL of the version that it has chosen. */
const FINDING = /^- Finding (?:latest version of (\S+)|(\S+) versions matching "([\w ,.<>=!~+-]*)")\.\.\.$/gm;
const DOWNLOAD = /\/registry\/([^\s/]+)\/v1\/providers\/([^\s/]+\/[^\s/]+)\/([^\s/]+)\/terraform-provider-/g;

type Choice = Pick<LockEntry, 'provider' | 'version' | 'constraints'>;
type Cli = Readonly<{ platform: Platform; recordsOneH1: boolean }>;

/**
 * `POST /setup/providers?platform=OS_ARCH` reads one lock file for `--providers` of setup.sh. The response has a line for
 * each provider, in which only the last field has spaces:
 *
 *     link H1 SHA256 URL_PATH PATH   H1 is in hexadecimal, and PATH is below .terraform/providers
 *     unhashed NAME                  the lock file lacks the platform's h1:, so init would refuse a link
 *     incomplete TEXT                init would add other hashes to the lock file, which it does not do for a link
 *     skip TEXT                      the provider is refused or unavailable, or a part of the file cannot be read
 *
 * With `&h1=one`, the script says that its CLI records the `h1:` of no other platform.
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
      const cli = { platform, recordsOneH1: req.query['h1'] === 'one' };
      const describe = (entry: LockEntry, mirrored: MirroredProvider) => describeEntry(entry, cli, mirrored);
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
  // The CLIs compare addresses part by part, so `acme/b` comes before `acme-labs/a`.
  const keyOf = ({ provider }: Choice): string => `${provider}`.replaceAll('/', ' ');
  return [...choices.values()].sort((a, b) => (keyOf(a) < keyOf(b) ? -1 : 1));
}

/** Returns the sorted `zh:` hashes that `init` records: one for each file in SHA256SUMS, also if it is no archive. */
function listChecksums(release: Release, platform: Platform): string[] {
  const { shasums } = release.packages[platform]?.checksums ?? release;
  const digests = new Set(shasums.toLowerCase().match(/^[0-9a-f]{64}(?=\s)/gm));
  return Array.from(digests, (digest) => `zh:${digest}`).sort();
}

/**
 * Whether a download could add hashes to an entry, besides the platform's own `h1:`. A job with a link would then have
 * another lock file than a job without, and `apply` would refuse the other job's plan.
 */
function isIncomplete({ provider, hashes }: LockEntry, release: Release, { platform, recordsOneH1 }: Cli): boolean {
  const recorded = listChecksums(release, platform);
  // OpenTofu trusts unsigned hashes only from its own registry.
  if (!recordsOneH1 && provider.hostname === DEFAULT_HOSTS.opentofu) {
    for (const [other, { h1 }] of Object.entries(release.packages)) if (h1 && other !== platform) recorded.push(h1);
  }
  return recorded.some((hash) => !hashes.includes(hash));
}

/** Returns the lines of a provider's block, with the hashes that `init` records: one `h1:`, and all of SHA256SUMS. */
async function lockChoice(choice: Choice, platform: Platform, mirrored: MirroredProvider): Promise<string[]> {
  const { provider, version, constraints } = choice;
  const { value: release } = await mirrored.release(version, platform);
  const { signingKeys } = release.packages[platform]?.checksums ?? release;
  if (mirrored.upstream.signatures === 'ignore' || signingKeys.gpg_public_keys.length === 0) return [];
  const { h1 } = await storeArchive(mirrored, release, version, platform);
  return [
    '',
    `provider "${nameOf(provider)}" {`,
    ...(constraints
      ? [`  version     = "${version}"`, `  constraints = "${constraints}"`]
      : [`  version = "${version}"`]),
    '  hashes = [',
    `    "${h1}",`,
    ...listChecksums(release, platform).map((hash) => `    "${hash}",`),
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

async function describeEntry(entry: LockEntry, cli: Cli, mirrored: MirroredProvider): Promise<string | string[]> {
  const { provider, version, hashes } = entry;
  const { platform } = cli;
  const release = await mirrored.release(version, platform); // applies the rules, blocks and the cooldown
  const lacksOthers = isIncomplete(entry, release.value, cli);
  const unlinked = lacksOthers
    ? `incomplete ${provider} ${version} is left to init, which adds hashes to the lock file`
    : `unhashed ${provider} ${version}`;
  if (!hashes.some((hash) => hash.startsWith('h1:'))) return unlinked;

  const { h1, sha256 } = await storeArchive(mirrored, release.value, version, platform);
  if (!hashes.includes(h1)) {
    if (hashes.includes(`zh:${sha256}`)) return unlinked;
    return [
      `skip ${provider} ${version} will fail in init: none of its hashes in the lock file is for ${platform}`,
      unlinked,
    ];
  }
  if (lacksOthers) return unlinked;

  const digest = Buffer.from(h1.slice('h1:'.length), 'base64').toString('hex');
  const url = encodeURI(`/providers/${provider}/${archiveName({ program: provider, version, build: platform })}`);
  return `link ${digest} ${sha256} ${url} ${nameOf(provider)}/${version}/${platform}`;
}
