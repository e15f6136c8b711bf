import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect } from 'vitest';
import { verifySignature } from '../../src/upstream/registry/signature.ts';
import { temporaryDirectory, testWith } from '../support/resources.ts';

const test = testWith('gpg');
const home = temporaryDirectory();
afterAll(() => void execFileSync('gpgconf', ['--homedir', home, '--kill', 'gpg-agent']));

const shasums = Buffer.from(`${'ab'.repeat(32)}  terraform-provider-demo_1.0.0_linux_amd64.zip\n`);

function gpg(options: string, input: string | Buffer = ''): Buffer {
  const args = ['--homedir', home, '--batch', '--yes', '--quiet', '--passphrase', '', ...options.split(' ')];
  return execFileSync('gpg', args, { input, stdio: 'pipe', timeout: 20_000 });
}

const in2020 = '--faked-system-time 20200101T000000!'; // and it stands still
const oneDayLater = in2020.replace('0101T', '0102T');
const create = (name: string, options = '') => gpg(`${options} --quick-gen-key ${name} ed25519 sign never`.trim());
const sign = (name: string, options = '') => gpg(`${options} --local-user ${name} --detach-sign`.trim(), shasums);
const keys = (...names: string[]) => `${gpg(`--armor --export ${names.join(' ')}`)}`;
const fingerprint = (name: string) => /^fpr:+(\w+)/m.exec(`${gpg(`--with-colons --list-keys ${name}`)}`)?.[1] ?? '';

test.for<[string, () => [signature: Buffer, ...armoredKeys: string[]]]>([
  [
    'armored, with the line ends of Windows',
    () => {
      create('armored');
      const crlf = (text: Buffer | string) => `${text}`.replaceAll('\n', '\r\n');
      return [Buffer.from(crlf(sign('armored', '--armor'))), crlf(keys('armored')).trimEnd()];
    },
  ],
  [
    'by the second key of a block, beside one that cannot be read',
    () => {
      create('first');
      create('second');
      return [sign('second'), 'no key', keys('first', 'second')];
    },
  ],
  [
    'by a subkey',
    () => {
      gpg('--quick-gen-key primary ed25519 cert never');
      gpg(`--quick-add-key ${fingerprint('primary')} ed25519 sign never`);
      return [sign('primary'), keys('primary')];
    },
  ],
  [
    'by a DSA key',
    () => {
      gpg('--quick-gen-key dsa dsa2048 sign never');
      return [sign('dsa'), keys('dsa')];
    },
  ],
  [
    'by a key that had expired',
    () => {
      create('expired', in2020);
      const signature = sign('expired');
      gpg(`${oneDayLater} --quick-set-expire ${fingerprint('expired')} 1d`);
      return [signature, keys('expired')];
    },
  ],
  [
    'by a key that was prolonged afterwards',
    () => {
      create('prolonged', in2020);
      const signature = sign('prolonged', in2020);
      gpg(`--quick-set-expire ${fingerprint('prolonged')} 1y`);
      return [signature, `${gpg('--armor --export-options export-minimal --export prolonged')}`];
    },
  ],
])('accepts a signature %s', async ([, make]) => {
  const [signature, ...armoredKeys] = make();
  await verifySignature('a release', shasums, signature, armoredKeys);
});

test('refuses a signature that is wrong, damaged, by another key or by a revoked one', async () => {
  create('good');
  create('other');
  create('revoked');
  const signature = sign('good');
  const damaged = Buffer.from(signature);
  damaged.writeUInt8(damaged.readUInt8(damaged.length - 1) ^ 1, damaged.length - 1);
  const byRevoked = sign('revoked');
  const revocation = readFileSync(join(home, 'openpgp-revocs.d', `${fingerprint('revoked')}.rev`), 'utf8');
  gpg('--import', revocation.replace(':-----', '-----'));
  const cases: [Buffer, Buffer, string, string][] = [
    [Buffer.from('other digests'), signature, 'good', 'did not match'],
    [shasums, damaged, 'good', 'failed'],
    [shasums, signature.subarray(0, 40), 'good', ''],
    [shasums, Buffer.from('<html>'), 'good', ''],
    [shasums, signature, 'other', 'none of the keys'],
    [shasums, byRevoked, 'revoked', 'revoked'],
  ];
  for (const [text, given, key, reason] of cases) {
    const refusal = { code: 'INTEGRITY', message: expect.stringContaining(reason) };
    await expect(verifySignature('a release', text, given, [keys(key)])).rejects.toMatchObject(refusal);
  }
});
