/** Checks the secrets, keys and certificates in the settings, and in the files that they name. No message quotes one. */

import { createPrivateKey, X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { decodeText } from '../text.ts';
import { decodePem, toPem } from './pem.ts';

/** `fail` is for what can never work, and `warn` for what may. */
export type Verdict = Record<'fail' | 'warn', (message: string) => void>;

/** What each file has to hold, by the path of its setting. A test may also throw. */
const CONTENTS: [setting: RegExp, test: (text: string, pem: string) => unknown, problem: string][] = [
  [/\.(?:ca|cert)$/, (_, pem) => new X509Certificate(pem), 'holds no certificate in PEM format'],
  [
    /^tls\.key$|Certificate\.key$/,
    (_, pem) => createPrivateKey(pem),
    'holds no key in PEM format without a passphrase',
  ],
  [
    /^github\.app\.key/,
    (_, pem) => createPrivateKey(pem).asymmetricKeyType === 'rsa',
    'holds no private RSA key; use the .pem file that GitHub has generated for the App: its path in keyFile, or its text in key',
  ],
  [
    /^(?:clis|tools)\..*\.key$/,
    (text) => /-----BEGIN PGP (?:PUBLIC|PRIVATE) KEY BLOCK-----\s*\n/.test(text),
    'holds no OpenPGP key in ASCII armor; write it with gpg --armor --export',
  ],
  [/\.keysFile$/, (text) => JSON.parse(text).keys.length, 'holds no JSON Web Key Set, such as { "keys": [...] }'],
  [
    /\.sshKey$/,
    (text) => !text.includes('BEGIN OPENSSH') || /^-----END OPENSSH PRIVATE KEY-----\n/m.test(text),
    'is not read by ssh unless each line ends with LF, also the last one',
  ],
];

/** Checks a file that a setting names. Files are read again while the mirror runs, so an empty one may yet be filled. */
export function checkFile(setting: string, file: string, verdict: Verdict): void {
  const isSecret = /(?:token|secretAccessKey|clientSecret)File$/.test(setting);
  if (!isSecret && !CONTENTS.some(([name]) => name.test(setting))) return;
  let bytes: Buffer;
  try {
    bytes = readFileSync(file);
  } catch (error) {
    verdict.warn(`cannot be read: ${(error as NodeJS.ErrnoException).code}`);
    return;
  }
  const text = decodeText(bytes);
  if (text.trim() === '') verdict.warn('is empty');
  else if (isSecret) checkToken(text.trim(), verdict);
  // The CA of a host is trusted beside the public ones, so the host may work without it.
  else checkContent(setting, text, decodePem(bytes), /(?<!^redis)\.ca$/.test(setting) ? verdict.warn : verdict.fail);
}

/** Returns a secret without the white space that `echo`, an editor or a YAML block has added; a key in PEM format. */
export function readSecret(setting: string, text: string, verdict: Verdict): string {
  if (setting !== 'github.app.key') return checkToken(text.trim(), verdict);
  checkContent(setting, text, toPem(text), verdict.fail);
  return toPem(text);
}

/** Whether a key belongs to a certificate. True if one of the files cannot be used, which `checkFile` reports. */
export function isKeyOf({ cert, key }: Record<string, unknown>): boolean {
  const read = (file: unknown): string => decodePem(readFileSync(`${file}`));
  try {
    return new X509Certificate(read(cert)).checkPrivateKey(createPrivateKey(read(key)));
  } catch {
    return true;
  }
}

function checkToken(token: string, { fail, warn }: Verdict): string {
  if (/\p{Cc}/u.test(token)) fail('has several lines or a control character; write only the token');
  // As the password of Basic authentication, such a token can match.
  else if (/[^!-~]|^["']|\\n$/.test(token)) warn('has quotes, spaces, \\n or other than ASCII; write only the token');
  return token;
}

function checkContent(setting: string, text: string, pem: string, report: (message: string) => void): void {
  const [, test, problem = ''] = CONTENTS.find(([name]) => name.test(setting)) ?? [];
  try {
    if (test && !test(text, pem)) report(problem);
  } catch {
    report(problem);
  }
}
