import * as z from 'zod';
import { parseVersion } from '../../address/version.ts';
import { hasCode } from '../../common/errors.ts';
import { type Route, route } from '../../http/route.ts';
import { ifStored } from '../../http/transfer.ts';
import {
  agree,
  digestIn,
  digestQuery,
  ignoreAbsent,
  Refusal,
  receiveUpload,
  setOutcome,
  uploaded,
  withRefusals,
} from '../../http/uploads.ts';
import { addPackage, toRelease } from './format-1.ts';
import { archiveIn, programIn } from './params.ts';
import { type ProviderTransferParts, sendArchive } from './transfer-routes.ts';

const ARCHIVE = '/archives/:hostname/:namespace/:type/:file';
const RELEASE = '/releases/:hostname/:namespace/:type/:version';

const releaseFiles = z.strictObject({
  shasums: z.base64(),
  signature: z.base64().optional(),
  statement: z.base64().optional(),
});

/** Reads and stores single files. `import --trust` stores an archive here that no release vouches for. */
export function providerUploadRoutes(parts: ProviderTransferParts): Route[] {
  const { openSealed } = parts;
  return [
    route({
      method: 'get',
      path: ARCHIVE,
      summary: 'Read a stored archive',
      isDeprecated: true,
      role: 'admin',
      answer: 'application/zip',
      handle: ({ params, res }) => sendArchive(parts, res, archiveIn(params)),
    }),
    route({
      method: 'put',
      path: ARCHIVE,
      summary: 'Store an archive',
      isDeprecated: true,
      role: 'admin',
      isChange: true,
      query: digestQuery,
      body: 'application/zip',
      answer: uploaded.extend({ provider: z.string(), platform: z.string(), sha256: z.string() }),
      handle: async ({ params, query, req, res }) => {
        const archive = archiveIn(params);
        const { program, version, build } = archive;
        const mirrored = openSealed(program);
        const known = await mirrored.findArchive(version, build).catch(ignoreAbsent);
        const sha256 = agree(query.sha256 ?? digestIn(req) ?? known?.sha256, known?.sha256);
        const isNew = known?.size === undefined;
        await receiveUpload(req, parts.scratch, 'zip', sha256, async (upload) => {
          const release = toRelease(program, version, {});
          addPackage(release, archive, sha256);
          if (!known) await mirrored.importRelease(version, release).catch(refuseSignature);
          await (await mirrored.findArchive(version, build, upload)).store();
        });
        return { outcome: setOutcome(res, isNew), provider: `${program}`, version, platform: build, sha256 };
      },
    }),
    route({
      method: 'get',
      path: RELEASE,
      summary: 'Read stored SHA256SUMS with signature and keys',
      isDeprecated: true,
      role: 'admin',
      answer: releaseFiles,
      handle: async ({ params }) => {
        const { value } = await ifStored(openSealed(programIn(params)).release(parseVersion(params.version)));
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
      summary: 'Store SHA256SUMS with signature and keys',
      isDeprecated: true,
      isChange: 'without body',
      role: 'admin',
      body: releaseFiles,
      answer: uploaded.extend({ provider: z.string(), what: z.string() }),
      handle: async ({ params, body, res }) => {
        const [provider, version] = [programIn(params), parseVersion(params.version)];
        const files = Object.entries(body).map(([name, text = '']) => [name, Buffer.from(text, 'base64')]);
        const release = toRelease(provider, version, Object.fromEntries(files));
        const packages = Object.entries(release.packages);
        if (packages.length === 0) throw new Refusal('INVALID_ARCHIVE', 'shasums lists no archive');
        const mirrored = openSealed(provider);
        const known = (await mirrored.release(version).catch(ignoreAbsent))?.value;
        for (const [platform, { sha256 }] of packages) agree(sha256, known?.packages[platform]?.sha256);
        await mirrored.importRelease(version, release).catch(refuseSignature);
        const isNew = known?.shasums !== (await mirrored.release(version)).value.shasums;
        return { outcome: setOutcome(res, isNew), provider: `${provider}`, version, what: 'SHA256SUMS' };
      },
    }),
  ].map(withRefusals);
}

function refuseSignature(error: unknown): never {
  throw hasCode(error, 'INTEGRITY', 'UPSTREAM_INVALID') ? new Refusal('SIGNATURE_MISMATCH', error.message) : error;
}
