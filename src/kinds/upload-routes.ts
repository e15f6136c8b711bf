/** The routes with which 0.1 read and stored single files, with its statuses and codes. They ask no upstream. */
import { randomUUID } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import type { Request, Response } from 'express';
import * as z from 'zod';
import { parseVersion } from '../address/version.ts';
import type { Incoming } from '../cache/artifact-cache.ts';
import { hasCode } from '../errors.ts';
import { type Route, route } from '../http/route.ts';
import { type Chunks, computeSha256, storing } from '../storage/files.ts';
import { archiveIn, moduleIn, providerIn } from './params.ts';
import { addPackage, toRelease } from './providers/format-1.ts';
import { type FileParts, ifStored, sendArchive, sendStored } from './transfer-routes.ts';

const ARCHIVE = '/archives/:hostname/:namespace/:type/:file';
const RELEASE = '/releases/:hostname/:namespace/:type/:version';
const PACKAGE = '/packages/:hostname/:namespace/:name/:system/:version.tar.gz';

const STATUS = {
  DIGEST_REQUIRED: 400,
  DRIFT: 409,
  INTEGRITY_MISMATCH: 422,
  SIGNATURE_MISMATCH: 422,
  INVALID_ARCHIVE: 422,
};
/** The first bytes, in hexadecimal. */
const MAGIC = { zip: '504b', gzip: '1f8b' };

const digestQuery = z.object({
  sha256: z
    .string()
    .regex(/^[0-9a-f]{64}$/i)
    .toLowerCase()
    .optional()
    .describe('Or the header Repr-Digest'),
});
const releaseFiles = z.strictObject({
  shasums: z.base64(),
  signature: z.base64().optional(),
  statement: z.base64().optional(),
});
const uploaded = z.object({
  outcome: z.enum(['imported', 'present']).describe('With the status 201 or 200'),
  version: z.string(),
});
type Outcome = z.infer<typeof uploaded>['outcome'];

class Refusal extends Error {
  constructor(
    readonly code: keyof typeof STATUS,
    message: string,
  ) {
    super(message);
  }
}

export function uploadRoutes(parts: FileParts, scratch: string): Route[] {
  return [...archiveRoutes(parts, scratch), ...releaseRoutes(parts), ...packageRoutes(parts, scratch)].map(
    withRefusals,
  );
}

function archiveRoutes(parts: FileParts, scratch: string): Route[] {
  return [
    route({
      method: 'get',
      path: ARCHIVE,
      summary: 'Read a stored archive, as in 0.1',
      role: 'admin',
      answer: 'application/zip',
      handle: ({ params, res }) => sendArchive(parts, res, archiveIn(params)),
    }),
    route({
      method: 'put',
      path: ARCHIVE,
      summary: 'Store an archive, as in 0.1',
      role: 'admin',
      isChange: true,
      query: digestQuery,
      body: 'application/zip',
      answer: uploaded.extend({ provider: z.string(), platform: z.string(), sha256: z.string() }),
      handle: async ({ params, query, req, res }) => {
        const archive = archiveIn(params);
        const { provider, version, platform } = archive;
        const mirrored = parts.sealed.openProvider(provider);
        const known = await mirrored.findArchive(version, platform).catch(ignoreAbsent);
        const sha256 = agree(query.sha256 ?? digestIn(req) ?? known?.sha256, known?.sha256);
        const isNew = known?.size === undefined;
        await receive(req, scratch, 'zip', sha256, async (upload) => {
          const release = toRelease(provider, version, {});
          addPackage(release, archive, sha256);
          if (!known) await mirrored.importRelease(version, release).catch(refuseSignature);
          await (await mirrored.findArchive(version, platform, upload)).store();
        });
        return { outcome: setOutcome(res, isNew), provider: `${provider}`, version, platform, sha256 };
      },
    }),
  ];
}

function releaseRoutes({ sealed }: FileParts): Route[] {
  return [
    route({
      method: 'get',
      path: RELEASE,
      summary: 'Read stored SHA256SUMS with signature and keys, as in 0.1',
      role: 'admin',
      answer: releaseFiles,
      handle: async ({ params }) => {
        const { value } = await ifStored(sealed.openProvider(providerIn(params)).release(parseVersion(params.version)));
        const statement = {
          signing_keys: value.signingKeys,
          protocols: value.protocols,
          packages: value.registryHashes,
        };
        const encode = (text: string): string => Buffer.from(text).toString('base64');
        return {
          shasums: encode(value.shasums),
          signature: value.signature,
          statement: encode(JSON.stringify(statement)),
        };
      },
    }),
    route({
      method: 'put',
      path: RELEASE,
      summary: 'Store SHA256SUMS with signature and keys, as in 0.1',
      isChange: 'without body',
      role: 'admin',
      body: releaseFiles,
      answer: uploaded.extend({ provider: z.string(), what: z.string() }),
      handle: async ({ params, body, res }) => {
        const [provider, version] = [providerIn(params), parseVersion(params.version)];
        const files = Object.entries(body).map(([name, text = '']) => [name, Buffer.from(text, 'base64')]);
        const release = toRelease(provider, version, Object.fromEntries(files));
        const packages = Object.entries(release.packages);
        if (packages.length === 0) throw new Refusal('INVALID_ARCHIVE', 'shasums lists no archive');
        const mirrored = sealed.openProvider(provider);
        const known = (await mirrored.release(version).catch(ignoreAbsent))?.value;
        for (const [platform, { sha256 }] of packages) agree(sha256, known?.packages[platform]?.sha256);
        await mirrored.importRelease(version, release).catch(refuseSignature);
        const isNew = known?.shasums !== (await mirrored.release(version)).value.shasums;
        return { outcome: setOutcome(res, isNew), provider: `${provider}`, version, what: 'SHA256SUMS' };
      },
    }),
  ];
}

function packageRoutes(parts: FileParts, scratch: string): Route[] {
  return [
    route({
      method: 'get',
      path: PACKAGE,
      summary: 'Read a stored package, as in 0.1',
      role: 'admin',
      answer: 'application/gzip',
      handle: async ({ params, res }) => {
        const [module, version] = [moduleIn(params), parseVersion(params.version)];
        const mirrored = parts.sealed.openModule(module);
        const located = await ifStored(mirrored.locate(version));
        const name = 'package' in located ? located.package : `${module.path}/${version}`;
        await sendStored(
          parts.files,
          res,
          `modules/${module.hostname}/${name}.tar.gz`,
          await mirrored.findVersion(version),
        );
      },
    }),
    route({
      method: 'put',
      path: PACKAGE,
      summary: 'Store a package, as in 0.1',
      role: 'admin',
      isChange: true,
      query: digestQuery.extend({ subdir: z.string().max(2_048).default('') }),
      body: 'application/gzip',
      answer: uploaded.extend({ module: z.string(), sha256: z.string() }),
      handle: async ({ params, query, req, res }) => {
        const module = moduleIn({
          ...params,
          namespace: params.namespace.toLowerCase(),
          name: params.name.toLowerCase(),
        });
        const version = parseVersion(params.version);
        const mirrored = parts.sealed.openModule(module);
        const known = (await mirrored.findVersion(version).catch(ignoreAbsent))?.sha256;
        const sha256 = agree(query.sha256 ?? digestIn(req), known);
        await receive(req, scratch, 'gzip', sha256, async (upload) => {
          if (known) return;
          await mirrored.importVersion(version, {
            package: `${module.path}/${version}`,
            subdir: query.subdir,
            sha256,
            anyCase: true,
          });
          await (await mirrored.findPackage(version, upload)).store();
        });
        return { outcome: setOutcome(res, !known), module: `${module}`, version, sha256 };
      },
    }),
  ];
}

/** Verifies the body before `store` records its digest, so that a wrong one leaves nothing behind. */
async function receive(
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

/** Returns the digest of an upload, unless it has none or the store knows another one. */
function agree(sha256: string | undefined, known = sha256): string {
  if (sha256 === undefined) throw new Refusal('DIGEST_REQUIRED', 'the upload has no digest; add ?sha256=HEX');
  if (sha256 !== known) throw new Refusal('DRIFT', `the mirror knows it with the SHA-256 ${known}; purge that first`);
  return sha256;
}

function digestIn(req: Request): string | undefined {
  const digests = ['Repr-Digest', 'Content-Digest', 'Digest'].map((name) => req.get(name)).join();
  const [, base64] = /\bsha-256=:?([\w+/]{43})/i.exec(digests) ?? [];
  return base64 && Buffer.from(base64, 'base64').toString('hex');
}

function setOutcome(res: Response, isNew: boolean): Outcome {
  res.status(isNew ? 201 : 200);
  return isNew ? 'imported' : 'present';
}

function ignoreAbsent(error: unknown): undefined {
  if (!hasCode(error, 'SEALED', 'NOT_FOUND')) throw error;
}

function refuseSignature(error: unknown): never {
  throw hasCode(error, 'INTEGRITY', 'UPSTREAM_INVALID') ? new Refusal('SIGNATURE_MISMATCH', error.message) : error;
}

function withRefusals(declared: Route): Route {
  const run: Route['run'] = (input) =>
    declared.run(input).catch((error) => {
      if (!(error instanceof Refusal)) throw error;
      input.res.status(STATUS[error.code]).json({ errors: [error.message], code: error.code });
    });
  return { ...declared, run };
}
