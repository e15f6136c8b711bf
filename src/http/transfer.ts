/** Shared code for the `export` and `import` routes of all kinds. */

import type { IncomingMessage } from 'node:http';
import type { Response } from 'express';
import type { RouteParameters } from 'express-serve-static-core';
import * as z from 'zod';
import type { Incoming } from '../cache/artifact.ts';
import { hasCode, LarderError } from '../common/errors.ts';
import type { Download } from '../mirror/download.ts';
import type { View, Views } from '../mirror/view.ts';
import { OPERATOR } from '../policy/identity/client.ts';
import type { Files } from '../storage/files.ts';
import { type Route, route } from './route.ts';
import { sendArtifact } from './send.ts';

/** What the routes of one kind work with. Both `open` functions act with the rights of an operator. */
export interface TransferParts<Address, M> {
  readonly open: (address: Address) => M;
  /** Like `open`, but the result sends no requests to upstreams. */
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

const nothing = z.object({});

/** The routes that export and import the record of a version. A file is compared with its record, so that is imported first. */
export function recordRoutes<Path extends string, Schema extends z.ZodType>(record: {
  readonly path: Path;
  /** For the summaries, such as `the release of a tool`. */
  readonly noun: string;
  readonly schema: Schema;
  /** The schema of the export response, if it differs from `schema`. */
  readonly answer?: z.ZodType;
  export(params: RouteParameters<Path>): Promise<unknown>;
  import(params: RouteParameters<Path>, record: z.output<Schema>): Promise<unknown>;
  /** Throws what `import` would throw, and changes nothing. With it, there is a route for dry runs. */
  check?(params: RouteParameters<Path>, record: z.output<Schema>): Promise<unknown>;
}): Route[] {
  const { path, noun, schema, check, answer = schema as z.ZodType } = record;
  const checkRoute = route({
    method: 'post',
    path: `${path}/check` as Path,
    summary: `Ask whether ${noun} can be imported`,
    role: 'admin',
    body: schema,
    answer: nothing,
    handle: async ({ params, body }) => {
      await check?.(params, body);
      return {};
    },
  });
  return [
    route({
      method: 'get',
      path,
      summary: `Export ${noun}`,
      role: 'admin',
      answer,
      handle: ({ params }) => record.export(params),
    }),
    route({
      method: 'put',
      path,
      summary: `Import ${noun}`,
      role: 'admin',
      isChange: 'without body',
      body: schema,
      answer: nothing,
      handle: async ({ params, body }) => {
        await record.import(params, body);
        return {};
      },
    }),
    ...(check ? [checkRoute] : []),
  ];
}

/** The routes that export and import a file of a version. */
export function fileRoutes<Path extends string>(file: {
  readonly path: Path;
  /** For the summaries, such as `a file of a tool`. */
  readonly noun: string;
  readonly mediaType: `${string}/${string}`;
  /** Calls `sendStored`. */
  send(params: RouteParameters<Path>, res: Response): Promise<void>;
  /** Returns the file with `upload` as the source of its bytes. */
  receive(params: RouteParameters<Path>, upload: Incoming): Promise<Download>;
}): Route[] {
  const { path, noun, mediaType } = file;
  return [
    route({
      method: 'get',
      path,
      summary: `Export ${noun}`,
      role: 'admin',
      answer: mediaType,
      handle: ({ params, res }) => file.send(params, res),
    }),
    route({
      method: 'put',
      path,
      summary: `Import ${noun}`,
      role: 'admin',
      isChange: true,
      body: 'application/octet-stream',
      answer: nothing,
      handle: async ({ params, req }) => {
        await (await file.receive(params, uploadIn(req))).store();
        return {};
      },
    }),
  ];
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
      read: (range, chunkBytes) => {
        res.removeHeader('Cache-Status'); // the metrics would count a response with this header as a download
        return file.read(range, chunkBytes);
      },
      close: () => file.close(),
    };
  };
  const { size, sha256, store } = found;
  await sendArtifact(res.req, res, { size, sha256, store, open }, mediaType);
}

/** Awaits a read from a sealed view, which uses only the store. @throws NOT_FOUND instead of SEALED */
export function ifStored<T>(answer: Promise<T>): Promise<T> {
  return answer.catch((error) => {
    throw hasCode(error, 'SEALED') ? new LarderError('NOT_FOUND', 'it is not stored') : error;
  });
}

/** Returns the body of a request as the bytes of an artifact. */
function uploadIn(req: IncomingMessage): Incoming {
  return { body: req, offset: 0, size: Number(req.headers['content-length']) || undefined };
}
