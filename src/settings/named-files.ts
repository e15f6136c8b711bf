import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { decodeText } from '../text.ts';

/** By the name of the setting. */
const CHECKS: Record<string, (text: string) => string | undefined> = {
  tokenFile: checkToken,
  secretAccessKeyFile: checkToken,
  clientSecretFile: checkToken,
  ca: checkCertificate,
  cert: checkCertificate,
};

/**
 * Returns what is wrong with a file that a setting names. Such files are read again while the mirror runs, so this is
 * worth a warning only.
 */
export function findFileProblem(setting: string, file: string): string | undefined {
  try {
    return CHECKS[setting]?.(decodeText(readFileSync(file)).trim());
  } catch (error) {
    return `cannot be read: ${(error as NodeJS.ErrnoException).code}`;
  }
}

function checkToken(text: string): string | undefined {
  if (text === '') return 'is empty';
  if (/[^!-~]|^["']/.test(text)) return 'has quotes, spaces, several lines or other than ASCII; write only the token';
  return undefined;
}

function checkCertificate(text: string): string | undefined {
  try {
    new X509Certificate(text);
    return undefined;
  } catch {
    return 'holds no certificate in PEM format';
  }
}
