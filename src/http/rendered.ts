import type { IncomingMessage, OutgoingHttpHeaders, ServerResponse } from 'node:http';
import { gzipSync } from 'node:zlib';
import { isNotModified } from './conditions.ts';

/** A smaller body fits into one packet without compression. */
const COMPRESSED_FROM_BYTES = 1_024;
/** Node.js writes a string body together with the headers, which is faster for a body below this size. */
const AS_TEXT_BYTES = 8_192;
const ACCEPTS_GZIP = /(?:^|,) *gzip *(?:$|,|; *q=(?:1|0\.0*[1-9]))/i;

interface Encoded {
  readonly headers: OutgoingHttpHeaders;
  /** A string holds the bytes as Latin-1. */
  readonly body: Buffer | string;
}

/** A response that is ready to be sent. A document also has a gzip form, which is made when it is first needed. */
export class Rendered {
  private readonly plain: Encoded;
  private readonly isCompressible: boolean;
  private compressed: Encoded | undefined;

  /** @param headers with names in lower case */
  constructor(
    headers: OutgoingHttpHeaders,
    readonly bytes: Buffer,
  ) {
    this.isCompressible = headers['content-type'] === 'application/json' && bytes.length >= COMPRESSED_FROM_BYTES;
    const vary = headers.vary ? `${headers.vary}, Accept-Encoding` : 'Accept-Encoding';
    this.plain = encode({ ...headers, ...(this.isCompressible && { vary }) }, bytes);
  }

  /** Sends the response, or 304 if the client already has it. Returns the number of body bytes sent. */
  send(req: IncomingMessage, res: ServerResponse): number {
    const { headers, body } = this.choose(req.headers['accept-encoding'] ?? '');
    if (isNotModified(req, headers.etag)) {
      res.writeHead(304, headers).end();
      return 0;
    }
    res.writeHead(200, headers).end(body, 'latin1');
    return body.length;
  }

  private choose(accepted: string): Encoded {
    const { headers } = this.plain;
    if (!this.isCompressible || !ACCEPTS_GZIP.test(accepted)) return this.plain;
    this.compressed ??= encode(
      { ...headers, 'content-encoding': 'gzip', etag: `W/${headers.etag}` },
      gzipSync(this.bytes),
    );
    return this.compressed;
  }
}

function encode(headers: OutgoingHttpHeaders, bytes: Buffer): Encoded {
  const body = bytes.length < AS_TEXT_BYTES ? bytes.toString('latin1') : bytes;
  return { headers: { ...headers, 'content-length': `${bytes.length}` }, body };
}
