import { domainToUnicode } from 'node:url';
import express, { Router } from 'express';
import { type Platform, type Provider, parsePlatform } from '../../address/address.ts';
import { archiveName } from '../../address/archive.ts';
import { explain, LarderError } from '../../errors.ts';
import { clientOf } from '../../http/access.ts';
import { admitToSetup, sendLines } from '../../http/setup.ts';
import type { Client } from '../../policy/client.ts';
import type { Policy } from '../../policy/policy.ts';
import type { Config } from '../../settings/schema.ts';
import { type LockEntry, readLockFile } from '../../terraform/lock-file.ts';
import { decodeText } from '../../text.ts';
import type { MirroredProvider } from './mirrored-provider.ts';

const MAX_ENTRIES = 200;
const LISTED_PROBLEMS = 5;

interface SetupParts {
  readonly config: Pick<Config, 'upstreams'>;
  readonly policy: Policy;
}

/**
 * `POST /setup/providers?platform=OS_ARCH` reads one lock file for `--providers` of setup.sh. The response has a line for
 * each provider, in which only the last field has spaces:
 *
 *     link H1 SHA256 URL_PATH PATH   H1 is in hexadecimal, and PATH is below .terraform/providers
 *     unhashed NAME                  the lock file lacks the platform's h1:, so init would refuse a link
 *     skip TEXT                      the provider is refused or unavailable, or a part of the file cannot be read
 */
export function setupProviders(
  { config, policy }: SetupParts,
  openFor: (client: Client, provider: Provider) => MirroredProvider,
): Router {
  const readBody = express.raw({ type: () => true, limit: '1mb' });
  const { hosts } = config.upstreams;
  const forwarded = Object.keys(hosts).filter((hostname) => hosts[hostname]?.credentials.forward);

  return Router().post('/', admitToSetup(policy), readBody, async (req, res) => {
    const platform = parsePlatform(`${req.query['platform']}`);
    const { entries, problems } = readLockFile(decodeText(req.body ?? Buffer.alloc(0)));
    if (entries.length > MAX_ENTRIES)
      throw new LarderError('INVALID_REQUEST', `the lock file is over the limit of ${MAX_ENTRIES} providers`);
    const describe = async (entry: LockEntry): Promise<string | string[]> => {
      const { provider, version } = entry;
      const skip = (reason: string): string => `skip ${provider} ${version} is left to init: ${reason}`;
      // The script has only the token for the mirror, which must not be forwarded.
      if (forwarded.includes(provider.hostname)) return skip(`${provider.hostname} needs your own token`);
      try {
        return await describeEntry(entry, platform, openFor(clientOf(res), provider));
      } catch (error) {
        if (!(error instanceof LarderError)) throw error;
        return skip(explain(error));
      }
    };
    sendLines(res, [
      ...problems.slice(0, LISTED_PROBLEMS).map(({ line, message }) => `skip line ${line}: ${message}`),
      ...(await Promise.all(entries.map(describe))).flat(),
    ]);
  });
}

/**
 * Returns the lines for one provider. Stores its archive first, to learn the `h1:` hash from its bytes. The script names
 * the unpacked files by that hash, so with the registry's unsigned claim one provider could take the place of another.
 */
async function describeEntry(
  entry: LockEntry,
  platform: Platform,
  mirrored: MirroredProvider,
): Promise<string | string[]> {
  const { provider, version, hashes } = entry;
  await mirrored.confirmAccess();
  const release = await mirrored.release(version, platform); // applies the rules, blocks and the cooldown
  const unhashed = `unhashed ${provider} ${version}`;
  if (!hashes.some((hash) => hash.startsWith('h1:'))) return unhashed;

  const archive = await mirrored.findArchive(version, platform);
  await archive.store();
  const h1 = await mirrored.readH1(version, platform);
  if (!h1) throw new LarderError('STORAGE', 'the mirror cannot read the h1: hash of its archive');
  const published = release.value.packages[platform]?.h1 ?? h1;
  if (published !== h1)
    throw new LarderError('INTEGRITY', `its registry publishes the hash ${published}, but its archive has ${h1}`);
  if (!hashes.includes(h1)) {
    if (hashes.includes(`zh:${archive.sha256}`)) return unhashed;
    return [
      `skip ${provider} ${version} will fail in init: none of its hashes in the lock file is for ${platform}`,
      unhashed,
    ];
  }

  const digest = Buffer.from(h1.slice('h1:'.length), 'base64').toString('hex');
  const url = encodeURI(`/providers/${provider}/${archiveName({ program: provider, version, build: platform })}`);
  // The CLIs name the directory by the hostname's Unicode form.
  const hostname = provider.hostname.replace(/^[\w.-]+/, (name) => domainToUnicode(name));
  return `link ${digest} ${archive.sha256} ${url} ${hostname}/${provider.path}/${version}/${platform}`;
}
