import { X509Certificate } from 'node:crypto';
import { decodeText } from '../text.ts';

const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----([\w+/=\s\\]+)-----END \1-----/g;

/**
 * Returns keys and certificates as OpenSSL reads them. A variable often cannot hold line ends, so people write `\n` or
 * spaces for them, or encode the whole text in base64. Returns any other text as it is.
 */
export function toPem(text: string): string {
  if (/^-----BEGIN .+-----\r?\n\w/m.test(text) && /^-----END .+-----\r?$/m.test(text)) return text;
  const decoded = text.includes('-----') ? text : Buffer.from(text, 'base64').toString();
  const blocks = Array.from(decoded.matchAll(BLOCK), ([, label, body = '']) => {
    const lines = body.replace(/\\+[nr]|\s/g, '').replace(/.{1,64}/g, '$&\n');
    return `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`;
  });
  return blocks.join('') || text;
}

/** Does the same for the bytes of a file, which may also be UTF-16, or a certificate in DER as Windows exports it. */
export function decodePem(bytes: Buffer): string {
  try {
    if (bytes[0] === 0x30 && bytes[1] === 0x82) return new X509Certificate(bytes).toString();
  } catch {
    // it is no certificate
  }
  return toPem(decodeText(bytes));
}
