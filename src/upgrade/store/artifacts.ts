/** Gives the archives and packages of 0.1 the records and hash files of the current format. */
import { createReadStream } from 'node:fs';
import { join } from 'node:path';
import { Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { createGunzip } from 'node:zlib';
import type { BulkheadPolicy } from 'cockatiel';
import * as z from 'zod';
import { ifValid, type Provider } from '../../address/address.ts';
import { type Archive, archiveName, parseArchiveName } from '../../address/archive.ts';
import { isVersion, type Version } from '../../address/version.ts';
import { parseDisposable } from '../../common/json.ts';
import { packageRecordSchema } from '../../kinds/modules/format-1.ts';
import { moduleLayout, packagePath, recordBeside } from '../../kinds/modules/layout.ts';
import { addPackage, parseClaims, readRelease } from '../../kinds/providers/format-1.ts';
import { hashZip } from '../../kinds/providers/hash-zip.ts';
import { providerLayout, recordName, recordPath } from '../../kinds/providers/layout.ts';
import { releaseSchema } from '../../kinds/providers/release.ts';
import { computeSha256, type FileInfo, type Files, type OpenFile, withLocalCopy } from '../../storage/files.ts';
import type { Layout } from '../../storage/layout.ts';
import { parseProviderAddress } from '../../terraform/sources.ts';
import { type Claim, claimSchema, currentPath } from '../../transfer/format-1.ts';

export interface Upgrade {
  readonly files: Files;
  /** The directory of the store; undefined for a bucket. */
  readonly root: string | undefined;
  readonly scratch: string;
  /** Bounds how many versions are upgraded at the same time. */
  readonly limit: BulkheadPolicy;
  /** Is called for each archive and package. One with a problem gets no hash file, so it is not served. */
  report(path: string, problem?: string): void;
}

interface Directory extends Upgrade {
  readonly path: string;
  /** By name. */
  readonly listing: ReadonlyMap<string, FileInfo>;
}

const MISMATCH = 'it does not match its record, or has none';

const currentRecordSchema = z.object({ location: z.looseObject({ subdir: z.string() }), package: z.string() });

/** Upgrades the directory of a provider or a module. Skips what is done, so it may be repeated. @throws STORAGE */
export async function upgradeDirectory(upgrade: Upgrade, path: string): Promise<void> {
  const listing = new Map<string, FileInfo>();
  const provider = providerAt(path);
  if (!provider && !/^modules(?:\/[^/]+){4}$/.test(path)) return;
  for await (const file of upgrade.files.walk(path)) listing.set(file.path.slice(path.length + 1), file);
  const directory = { ...upgrade, path, listing };
  await Promise.all(provider ? upgradeProvider(directory, provider) : upgradeModule(directory));
}

function upgradeProvider(directory: Directory, provider: Provider): Promise<void>[] {
  const { listing, limit } = directory;
  const versions = new Map<Version, Archive[]>();
  for (const name of listing.keys()) {
    const archive = listing.has(providerLayout.hashPathOf(name)) ? undefined : parseArchiveName(provider, name);
    if (archive) versions.set(archive.version, [...(versions.get(archive.version) ?? []), archive]);
    // A release without archives still shows when its version is published again with other bytes.
    const [, version = ''] = /_([^_]+)_SHA256SUMS$/.exec(name) ?? [];
    if (isVersion(version) && !versions.has(version) && !listing.has(recordName(version))) versions.set(version, []);
  }
  return Array.from(versions, ([version, archives]) =>
    limit.execute(() => upgradeRelease(directory, provider, version, archives)),
  );
}

function upgradeModule(directory: Directory): Promise<void>[] {
  return [...directory.listing].flatMap(([name, file]) => {
    const [, version = ''] = /^(.+)\.tar\.gz$/.exec(name) ?? [];
    const isOld = isVersion(version) && !directory.listing.has(moduleLayout.hashPathOf(name));
    return isOld ? [directory.limit.execute(() => upgradePackage(directory, version, file))] : [];
  });
}

async function upgradeRelease(
  directory: Directory,
  provider: Provider,
  version: Version,
  archives: readonly Archive[],
): Promise<void> {
  const { files, path, listing } = directory;
  const record = recordPath(provider, version);
  const current = parseDisposable(releaseSchema, await files.readText(record));
  const old = await readRelease((path) => withOpenFile(files, { path }, readAll), path, provider, version);
  // 0.2 may have fetched the release again, also at a time when its SHA256SUMS was gone.
  const release = { ...(current?.shasums ? current : old), packages: { ...old.packages, ...current?.packages } };
  const claims = parseClaims(await files.readText(`${path}/${version}.json`));
  const hashes = new Map<FileInfo, string>();
  for (const archive of archives) {
    const name = archiveName(archive);
    const file = listing.get(name) as FileInfo;
    // In a bucket, each archive has its own record, and that of the version may be incomplete.
    const own = listing.has(`${name}.json`)
      ? parseDisposable(claimSchema, await files.readText(`${file.path}.json`))
      : undefined;
    const claim = { ...claims.get(archive.build), ...own };
    const verified = await verifyArchive(directory, file, claim, release.packages[archive.build]?.sha256);
    if (!verified) {
      directory.report(file.path, MISMATCH);
      continue;
    }
    addPackage(release, archive, verified.sha256);
    hashes.set(file, verified.h1);
  }
  if (Object.keys(release.packages).length > 0)
    await files.writeText(record, JSON.stringify(releaseSchema.parse(release)));
  for (const [file, h1] of hashes) await publish(directory, file, providerLayout, h1);
}

/** Returns the hashes of an archive; undefined unless they are those of its release, or else of its claim. */
async function verifyArchive(
  upgrade: Upgrade,
  file: FileInfo,
  claim: Claim,
  released: string | undefined,
): Promise<{ sha256: string; h1: string } | undefined> {
  const sha256 = await findSha256(upgrade, file, claim);
  const expected = released ?? claim.sha256;
  if (sha256 === undefined || (expected !== undefined && sha256 !== expected)) return undefined;
  const h1 = (sha256 === claim.sha256 && claim.h1) || ((await withLocalFile(upgrade, file, hashZip)) ?? '');
  return expected !== undefined || h1 === claim.h1 ? { sha256, h1 } : undefined;
}

async function upgradePackage(directory: Directory, version: Version, file: FileInfo): Promise<void> {
  const { files, path, report } = directory;
  const [, hostname = '', ...parts] = currentPath(path).split('/');
  const text = await files.readText(`${path}/${version}.json`);
  const old = parseDisposable(packageRecordSchema, text);
  // 0.2 overwrote the record, and with it the digest, when a client asked for the version.
  const current = old ? undefined : parseDisposable(currentRecordSchema, text);
  if (current && (await files.size(moduleLayout.hashPathOf(packagePath(hostname, current.package)))))
    return report(file.path);
  const sha256 = await findSha256(directory, file, old ?? {});
  const isIntact = current ? await withLocalFile(directory, file, isWholeGzip) : sha256 === old?.sha256;
  if (sha256 === undefined || !isIntact) return report(file.path, MISMATCH);
  // With its old fields, 0.1 can still read the record.
  const location = current?.location ?? { subdir: old?.subdir };
  const record = { ...old, location, package: [...parts, version].join('/'), anyCase: true };
  await files.writeText(recordBeside(currentPath(file.path)), JSON.stringify(record));
  await publish(directory, file, moduleLayout, sha256);
}

/** Writes the hash file, and then moves a file whose hostname is in Unicode. Another replica may do the same. */
async function publish({ files, report }: Upgrade, { path }: FileInfo, layout: Layout, hash: string): Promise<void> {
  const target = currentPath(path);
  const hashPath = layout.hashPathOf(target);
  const known = await files.readText(hashPath);
  if (known === undefined) await files.writeText(hashPath, hash);
  if (target !== path && (known ?? hash) === hash) {
    await files.move(path, target).catch(async (error) => {
      if ((await files.size(target)) === undefined) throw error;
    });
  }
  report(path);
}

/** Returns the SHA-256 of a file; undefined when it is gone. Reads it only if it was written after 0.1 verified it. */
async function findSha256({ files, root }: Upgrade, file: FileInfo, claim: Claim): Promise<string | undefined> {
  const isTouched = root !== undefined && claim.mtime !== undefined && Math.abs(claim.mtime - file.modifiedAt) >= 1;
  if (claim.sha256 && claim.size === file.size && !isTouched) return claim.sha256;
  return withOpenFile(files, file, computeSha256);
}

/** Calls a function with the path of a file on disk. A file of a bucket is copied there for that time. */
async function withLocalFile<T>(
  { files, root, scratch }: Upgrade,
  file: FileInfo,
  use: (path: string) => Promise<T>,
): Promise<T | undefined> {
  if (root !== undefined) return use(join(root, file.path));
  return withOpenFile(files, file, (opened) => withLocalCopy(opened, scratch, use));
}

async function withOpenFile<T>(
  files: Files,
  { path }: Pick<FileInfo, 'path'>,
  use: (file: OpenFile) => Promise<T>,
): Promise<T | undefined> {
  const file = (await files.open(path)) ?? (await files.open(currentPath(path))); // another replica may have moved it
  return file && use(file).finally(() => file.close());
}

async function readAll(file: OpenFile): Promise<Buffer> {
  const chunks: Buffer[] = [];
  for await (const chunk of file.read()) chunks.push(Buffer.from(chunk));
  return Buffer.concat(chunks);
}

/** Reads a gzip file to its end, where its checksum is. */
function isWholeGzip(path: string): Promise<boolean> {
  const nowhere = new Writable({ write: (_chunk, _encoding, done) => done() });
  return pipeline(createReadStream(path), createGunzip(), nowhere).then(
    () => true,
    () => false,
  );
}

/** Returns undefined unless the path is the directory of a provider. */
function providerAt(path: string): Provider | undefined {
  if (!path.startsWith('providers/')) return undefined;
  return ifValid(() => parseProviderAddress(path.slice('providers/'.length)));
}
