import { decodeText } from '../common/text.ts';

const BLOCK = /-----BEGIN ([A-Z0-9 ]+)-----([\w+/=\s\\]+)-----END \1-----/g;

/**
 * Returns keys and certificates as OpenSSL reads them. A variable often cannot hold line ends, so people write `\n` or
 * spaces for them, or encode the whole text in base64. Returns any other text as it is.
 * @param written a text, or the bytes of a file in UTF-8 or UTF-16
 */
export function toPem(written: string | Buffer): string {
  const text = typeof written === 'string' ? written : decodeText(written);
  if (/^-----BEGIN .+-----\r?\n\w/m.test(text) && /^-----END .+-----\r?$/m.test(text)) return text;
  const decoded = text.includes('-----') ? text : Buffer.from(text, 'base64').toString();
  const blocks = Array.from(decoded.matchAll(BLOCK), ([, label, body = '']) => {
    const lines = body.replace(/\\+[nr]|\s/g, '').replace(/.{1,64}/g, '$&\n');
    return `-----BEGIN ${label}-----\n${lines}-----END ${label}-----\n`;
  });
  return blocks.join('') || text;
}
