/** Checks the secrets, keys and certificates in the settings, and in the files that they name. No message quotes one. */

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { unlessThrown } from '../common/errors.ts';
import { decodeText } from '../common/text.ts';
import { toPem } from './pem.ts';

/** Reports a problem of one setting. `fail` stops the start, so it is only for a value that can never work. */
export type Reporter = Record<'fail' | 'warn', (message: string) => void>;

const SECRET_FILE = /(?:token|secretAccessKey|clientSecret)File$/;

/** What each file has to hold, by the path of its setting. The first match counts. A test fails if it throws. */
const CONTENTS: [setting: RegExp, test: (text: string) => unknown, problem: string][] = [
  [/\.(?:ca|cert)$/, (text) => new X509Certificate(toPem(text)), 'holds no certificate in PEM format'],
  [
    /(?:^tls|Certificate)\.key$/,
    (text) => createPrivateKey(toPem(text)),
    'holds no key in PEM format without a passphrase',
  ],
  [
    /^github\.app\.key/,
    (text) => createPrivateKey(toPem(text)).asymmetricKeyType === 'rsa',
    'holds no private RSA key; use the .pem file that GitHub has generated for the App: its path in keyFile, or its text in key',
  ],
  [
    /^(?:clis|tools)\..*\.key$/,
    (text) => /-----BEGIN PGP (?:PUBLIC|PRIVATE) KEY BLOCK-----\s*\n/.test(text),
    'holds no OpenPGP key in ASCII armor; write it with gpg --armor --export',
  ],
  [/\.keysFile$/, (text) => Array.isArray(JSON.parse(text).keys), 'holds no JSON Web Key Set: { "keys": [...] }'],
  [
    /\.sshKey$/,
    (text) => !text.includes('BEGIN OPENSSH') || /^-----END OPENSSH PRIVATE KEY-----\n/m.test(text),
    'cannot be read by ssh; end each line with LF, also the last one',
  ],
];

/** Checks a file that a setting names. Files are read again while the mirror runs, so an empty one may yet be filled. */
export function checkFile(setting: string, file: string, reporter: Reporter): void {
  const isSecret = SECRET_FILE.test(setting);
  if (!isSecret && !CONTENTS.some(([name]) => name.test(setting))) return;
  try {
    const text = decodeText(readFileSync(file));
    if (text.trim() === '') reporter.warn('is empty');
    else if (isSecret) readSecret(setting, text, reporter);
    else checkContent(setting, text, reporter);
  } catch (error) {
    reporter.warn(`cannot be read: ${(error as NodeJS.ErrnoException).code}`);
  }
}

/** Whether a key belongs to a certificate. True if one of the files cannot be used, which `checkFile` reports. */
export function isKeyOf({ cert, key }: Record<string, unknown>): boolean {
  const read = (file: unknown): string => toPem(readFileSync(`${file}`));
  return unlessThrown(() => new X509Certificate(read(cert)).checkPrivateKey(createPrivateKey(read(key)))) ?? true;
}

/** Returns a secret without the white space that `echo`, an editor or a YAML block has added; a key in PEM format. */
export function readSecret(setting: string, text: string, reporter: Reporter): string {
  if (setting === 'github.app.key') {
    checkContent(setting, text, reporter);
    return toPem(text);
  }
  const secret = text.trim();
  if (/\p{Cc}/u.test(secret)) reporter.fail('has several lines or a control character; write only the token');
  // Such a token can match as the password of Basic authentication. Other secrets may well have these characters.
  else if (/(?:token|File)$/.test(setting) && /[^!-~]|^["']|\\n$/.test(secret))
    reporter.warn('has quotes, spaces, \\n or other than ASCII; write only the token');
  return secret;
}

function checkContent(setting: string, text: string, { fail, warn }: Reporter): void {
  // The CA of a host is trusted beside the public ones, so the host may work without it.
  const report = setting.endsWith('.ca') && setting !== 'redis.ca' ? warn : fail;
  const [, test, problem = ''] = CONTENTS.find(([name]) => name.test(setting)) ?? [];
  if (test && !unlessThrown(() => test(text))) report(problem);
}
