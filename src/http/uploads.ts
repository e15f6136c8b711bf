/** Shared code for the routes that upload one file with its digest. They use 0.1's error codes, and no upstream. */
import { randomUUID } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import type { Request, Response } from 'express';
import * as z from 'zod';
import type { Incoming } from '../cache/artifact.ts';
import { ignore } from '../common/errors.ts';
import { type Chunks, computeSha256, storing } from '../storage/files.ts';
import type { Route } from './route.ts';

const STATUS = {
  DIGEST_REQUIRED: 400,
  DRIFT: 409,
  INTEGRITY_MISMATCH: 422,
  SIGNATURE_MISMATCH: 422,
  INVALID_ARCHIVE: 422,
};
/** The first bytes, in hexadecimal. */
const MAGIC = { zip: '504b', gzip: '1f8b' };

export const digestQuery = z.object({
  sha256: z
    .string()
    .regex(/^[0-9a-f]{64}$/i)
    .toLowerCase()
    .optional()
    .describe('Or the header Repr-Digest'),
});
export const uploaded = z.object({
  outcome: z.enum(['imported', 'present']).describe('With the status 201 or 200'),
  version: z.string(),
});
type Outcome = z.infer<typeof uploaded>['outcome'];

export class Refusal extends Error {
  constructor(
    readonly code: keyof typeof STATUS,
    message: string,
  ) {
    super(message);
  }
}

/** Verifies the body before `store` records its digest, so that a wrong one leaves nothing behind. */
export async function receiveUpload(
  req: Request,
  scratch: string,
  kind: keyof typeof MAGIC,
  sha256: string,
  store: (upload: Incoming) => Promise<void>,
): Promise<void> {
  const file = join(scratch, randomUUID());
  async function* read(): Chunks {
    yield* createReadStream(file);
  }
  try {
    await storing(() => writeFile(file, req));
    const actual = await computeSha256({ read });
    if (actual !== sha256)
      throw new Refusal('INTEGRITY_MISMATCH', `the body should have the SHA-256 ${sha256} but has ${actual}`);
    const magic = await buffer(createReadStream(file, { end: 1 }));
    if (magic.toString('hex') !== MAGIC[kind]) throw new Refusal('INVALID_ARCHIVE', `the body is not a ${kind} file`);
    await store({ body: read(), offset: 0, size: undefined });
  } finally {
    await rm(file, { force: true });
  }
}

/** Returns the digest of an upload. @throws Refusal when it has none, or when the store has recorded another one */
export function agree(sha256: string | undefined, known = sha256): string {
  if (sha256 === undefined) throw new Refusal('DIGEST_REQUIRED', 'the upload has no digest; add ?sha256=HEX');
  if (sha256 !== known) throw new Refusal('DRIFT', `the mirror knows it with the SHA-256 ${known}; purge that first`);
  return sha256;
}

export function digestIn(req: Request): string | undefined {
  const digests = ['Repr-Digest', 'Content-Digest', 'Digest'].map((name) => req.get(name)).join();
  const [, base64] = /\bsha-256=:?([\w+/]{43})/i.exec(digests) ?? [];
  return base64 && Buffer.from(base64, 'base64').toString('hex');
}

export function setOutcome(res: Response, isNew: boolean): Outcome {
  res.status(isNew ? 201 : 200);
  return isNew ? 'imported' : 'present';
}

export const ignoreAbsent = ignore('SEALED', 'NOT_FOUND');

/** Wraps a route, so that a thrown `Refusal` is sent with its own status and code. */
export function withRefusals(declared: Route): Route {
  const run: Route['run'] = (input) =>
    declared.run(input).catch((error) => {
      if (!(error instanceof Refusal)) throw error;
      input.res.status(STATUS[error.code]).json({ errors: [error.message], code: error.code });
    });
  return { ...declared, run };
}
