/** What the routes for `export` and `import` of all kinds share. */

import type { IncomingMessage } from 'node:http';
import type { Response } from 'express';
import type { Incoming } from '../cache/artifact.ts';
import { hasCode, LarderError } from '../errors.ts';
import type { Download } from '../mirror/download.ts';
import type { View, Views } from '../mirror/view.ts';
import { OPERATOR } from '../policy/client.ts';
import type { Files } from '../storage/files.ts';
import { sendArtifact } from './send.ts';

/** What the routes of one kind work with. Both `open` functions act with the rights of an operator. */
export interface TransferParts<Address, M> {
  readonly open: (address: Address) => M;
  /** Asks no upstream. */
  readonly openSealed: (address: Address) => M;
  readonly files: Files;
  /** A local directory for temporary files. */
  readonly scratch: string;
}

export function transferPartsOf<Address, M>(
  { views, files, scratch }: { views: Views; files: Files; scratch: string },
  open: (address: Address, view: View) => M,
): TransferParts<Address, M> {
  return {
    open: (address) => open(address, views.for(OPERATOR)),
    openSealed: (address) => open(address, views.sealedFor(OPERATOR)),
    files,
    scratch,
  };
}

/** Sends a file of the store. This does not count as use, or an export would make everything look needed. */
export async function sendStored(
  files: Files,
  res: Response,
  path: string,
  found: Download,
  mediaType: string,
): Promise<void> {
  const absent = new LarderError('NOT_FOUND', `${path} is not stored, or has not been verified`);
  if (found.size === undefined) throw absent;
  const open: Download['open'] = async () => {
    const file = await files.open(path);
    if (!file) throw absent;
    return {
      size: file.size,
      read: (range) => {
        res.removeHeader('Cache-Status'); // the metrics would count an answer with this header as a download
        return file.read(range);
      },
      close: () => file.close(),
    };
  };
  const { size, sha256, store } = found;
  await sendArtifact(res.req, res, { size, sha256, store, open }, mediaType);
}

/** Awaits the answer of a mirror that asks no upstream. @throws NOT_FOUND instead of SEALED */
export function ifStored<T>(answer: Promise<T>): Promise<T> {
  return answer.catch((error) => {
    throw hasCode(error, 'SEALED') ? new LarderError('NOT_FOUND', 'it is not stored') : error;
  });
}

/** Returns the body of a request as the bytes of an artifact. */
export function uploadIn(req: IncomingMessage): Incoming {
  return { body: req, offset: 0, size: Number(req.headers['content-length']) || undefined };
}
