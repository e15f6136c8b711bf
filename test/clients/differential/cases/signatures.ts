import { execFileSync } from 'node:child_process';
import { atEnd, temporaryDirectory } from '../../../support/resources.ts';
import { type Case, OWN_PLATFORM, type Wanted, type World, withFields } from '../case.ts';

const PLATFORMS = [OWN_PLATFORM.replace('/', '_'), 'windows_amd64'];

/** A publisher whose key signs with a subkey. */
class Publisher {
  private readonly home = temporaryDirectory();

  constructor(algorithm = 'ed25519') {
    atEnd(() => execFileSync('gpgconf', ['--homedir', this.home, '--kill', 'gpg-agent']));
    this.gpg('--quick-gen-key publisher ed25519 cert never');
    const [, fingerprint] = /^fpr:+(\w+)/m.exec(`${this.gpg('--with-colons --list-keys')}`) ?? [];
    this.gpg(`--quick-add-key ${fingerprint} ${algorithm} sign never`);
  }

  gpg(options: string, input = ''): Buffer {
    const args = ['--homedir', this.home, '--batch', '--yes', '--quiet', '--passphrase', '', ...options.split(' ')];
    return execFileSync('gpg', args, { input, stdio: 'pipe', timeout: 20_000 });
  }
}

interface Signing {
  readonly publisher?: Publisher;
  readonly digest?: string;
  /** Makes a platform's SHA256SUMS of its own line and those of all platforms. */
  readonly shasums?: (own: string, all: string) => string;
  /** Commands for `gpg --edit-key`, after signing. */
  readonly edits?: string[];
}

function publishSigned({ registry, host }: World, signing: Signing): Wanted {
  const { publisher = new Publisher(), digest = 'SHA256', shasums = (_own, all) => all, edits } = signing;
  const provider = registry.provider(`${host}/acme/demo`, { platforms: PLATFORMS });
  const lineOf = (platform: string): string => {
    const { sha256, name } = provider.archive('1.0.0', platform);
    return `${sha256}  ${name}\n`;
  };
  for (const platform of PLATFORMS) {
    const text = shasums(lineOf(platform), PLATFORMS.map(lineOf).join(''));
    registry.serve(`https://${host}/${platform}/sums`, Buffer.from(text));
    registry.serve(`https://${host}/${platform}/sig`, publisher.gpg(`--digest-algo ${digest} --detach-sign`, text));
  }
  if (edits) publisher.gpg('--command-fd 0 --edit-key publisher', `${edits.join('\n')}\nsave\n`);
  const keys = { gpg_public_keys: [{ ascii_armor: `${publisher.gpg('--armor --export')}` }] };
  for (const platform of PLATFORMS) {
    const fields = { shasums_url: `/${platform}/sums`, shasums_signature_url: `/${platform}/sig`, signing_keys: keys };
    registry.on(`${host}/v1/providers/acme/demo/1.0.0/download/${platform.replace('_', '/')}`, withFields(fields));
  }
  return { providers: [`${provider}`] };
}

export const cases: Case[] = [
  { name: 'SHA-1', publish: (world) => publishSigned(world, { publisher: new Publisher('rsa2048'), digest: 'SHA1' }) },
  {
    name: 'a revoked subkey',
    direct: 'fails',
    reason: /its subkey has been revoked/,
    publish: (world) => publishSigned(world, { edits: ['key 1', 'revkey', 'y', '1', '', 'y'] }),
  },
  {
    name: 'a SHA256SUMS for each platform',
    publish: (world) => ({ ...publishSigned(world, { shasums: (own) => own }), lockFor: 'windows_amd64' }),
  },
  {
    name: 'a SHA256SUMS with indented lines',
    publish: (world) => publishSigned(world, { shasums: (_own, all) => all.replace(/^\w/gm, '  $&') }),
  },
  {
    name: 'a SHA256SUMS that lists a file twice, first with a wrong digest',
    direct: 'fails',
    reason: /does not list/,
    publish: (world) => publishSigned(world, { shasums: (own, all) => own.replace(/\w+/, '0'.repeat(64)) + all }),
  },
];
