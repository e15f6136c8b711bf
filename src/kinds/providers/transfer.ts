import { readdir, readFile } from 'node:fs/promises';
import { basename, join, posix } from 'node:path';
import { type Archive, archiveName, type Program, parseArchiveName, parseProgram } from '../../address/archive.ts';
import { type Build, findFormat } from '../../address/format.ts';
import { isVersion, type Version } from '../../address/version.ts';
import { explain, hasCode, ignoreNotFound, LarderError } from '../../common/errors.ts';
import { parseDisposable } from '../../common/json.ts';
import { isInLayout } from '../../storage/layout.ts';
import type { TransferState } from '../../transfer/admin-api.ts';
import { type ExportReader, refuseRecord } from '../../transfer/export-reader.ts';
import type { ExportWriter } from '../../transfer/export-writer.ts';
import { upgradeExportedPath } from '../../transfer/format-1.ts';
import type { Importer } from '../../transfer/importer.ts';
import { writeWhole } from '../../transfer/manifest.ts';
import type { StoredVersion, Transfer } from '../../transfer/transfer.ts';
import { moduleLayout } from '../modules/layout.ts';
import { repositoryLayout } from '../repositories/layout.ts';
import { parseClaims, readOldRelease } from './format-1.ts';
import { archivePath, exportedPath, parseRecordName, recordName, recordPath } from './layout.ts';
import { type ExportedRelease, exportedReleaseSchema, type Release, unwrapRelease, zipHashFirst } from './release.ts';
import { lacksChecksums, NO_CHECKSUMS, NO_CHECKSUMS_HINT } from './signed-checksums.ts';

/** The directory of a provider that is not in a zip, or its program in the layout before Terraform 0.13. */
const UNPACKED = /^(?:[^/]+\/){3}\d+\.\d[^/]*\/[a-z\d]+_[a-z\d]+$|^(?:[^/]+\/)?terraform-provider-[^/]+_v\d[^/]*$/;
const ROUTES = '/admin/files/providers';

/** An export has providers at its top, in the layout of a network mirror, so that any web server can serve it. */
export const providerTransfer: Transfer = {
  owns: () => true,
  isUnlisted: () => false,
  isItem: (path) => looksLikeArtifact(path) && !isInLayout(moduleLayout, path),
  normalize: (item) => pathOf(archiveAt(item)),
  export: exportVersion,

  pathsOf({ address, version, platforms }) {
    const program = parseProgram(address);
    return [
      exportedPath(recordPath(program, version)),
      ...platforms.map((build) => pathOf({ program, version, build })),
    ];
  },

  subjectAt(item) {
    const { program, version } = archiveAt(item);
    return { kind: 'provider', address: `${program}`, version };
  },

  async importAll(paths, importer) {
    for (const path of paths) {
      if (looksLikeArtifact(path)) await importer.take(path, () => importArchive(path, importer));
      else if (UNPACKED.test(path)) await importer.take(path, refuseUnpacked);
    }
  },

  hasEarlier: (item, importer) => importer.hasSame(`${ROUTES}/${item}`, importer.reader.findEarlier(item)?.sha256),
};

/** Lists the archives that the `VERSION.json` files of a network mirror name, for a directory without a manifest. */
export async function listPromised(root: string, paths: readonly string[]): Promise<string[]> {
  const promised: string[] = [];
  for (const path of paths) {
    if (isInLayout(moduleLayout, path) || !path.includes('/') || !parseDocumentName(posix.basename(path))) continue;
    for (const { url = '' } of parseClaims(await readFile(join(root, path), 'utf8')).values())
      if (/^[\w.+-]+$/.test(url)) promised.push(`${posix.dirname(path)}/${url}`);
  }
  return promised;
}

/** Any file that looks like an artifact is an item, so that one at a wrong path is reported and not ignored. */
function looksLikeArtifact(path: string): boolean {
  return findFormat(path) !== undefined || repositoryLayout.isArtifact(path);
}

/** Returns the version in the name of a network mirror's `VERSION.json`; undefined for any other name. */
function parseDocumentName(name: string): string | undefined {
  return parseRecordName(name) ? undefined : /^(\d.*)\.json$/.exec(name)?.[1];
}

function pathOf(archive: Archive): string {
  return exportedPath(archivePath(archive));
}

/** @throws INVALID_ADDRESS unless the path is that of an archive */
function archiveAt(path: string): Archive {
  const [hostname = '', namespace = '', type = '', name, ...rest] = upgradeExportedPath(path).split('/');
  const archive = name && rest.length === 0 && parseArchiveName(parseProgram(`${hostname}/${namespace}/${type}`), name);
  if (archive) return archive;
  throw new LarderError('INVALID_ADDRESS', 'it is skipped: no archive of a provider has such a path');
}

async function exportVersion(
  { address, version, platforms }: StoredVersion,
  writer: ExportWriter,
): Promise<TransferState> {
  const program = parseProgram(address);
  const record = exportedPath(recordPath(program, version));
  const release = await writer.server.json<ExportedRelease>(`${ROUTES}/${record}`);
  const isCarried = (build: Build): boolean =>
    writer.isCarried(pathOf({ program, version, build }), release.packages[build]?.sha256 ?? '');
  if (platforms.every(isCarried)) return 'present';
  await writer.writeRecord(record, release);
  const outcomes: unknown[] = [];
  for (const build of platforms) {
    const path = archivePath({ program, version, build });
    outcomes.push(await writer.download(exportedPath(path), path).catch((error) => error));
  }
  const errors = outcomes.filter((outcome) => outcome instanceof Error);
  if (!writer.isDryRun && errors.length < platforms.length) await writeMirrorFiles(program, version, release, writer);
  if (errors.length > 0) throw joinErrors(errors);
  return outcomes.includes('stored') ? 'stored' : 'present';
}

/** Combines the errors of a version's platforms, and gives each message and each hint once. */
function joinErrors(errors: readonly Error[]): LarderError {
  const messages = errors.map((error) => (error instanceof LarderError ? error.message : explain(error)));
  const hints = errors.flatMap((error) => (error instanceof LarderError && error.hint ? [error.hint] : []));
  return new LarderError('STORAGE', [...new Set([...messages, ...hints])].join('; '));
}

/** Writes the documents of the network mirror protocol, which a web server can serve to clients. */
async function writeMirrorFiles(
  program: Program,
  version: Version,
  { packages }: Pick<Release, 'packages'>,
  writer: ExportWriter,
): Promise<void> {
  const directory = join(writer.root, `${program}`);
  // The documents also name what earlier exports have carried, so that this export can be copied over them.
  const earlier = Object.keys(writer.carried.earlier).filter((path) => path.startsWith(`${program}/`));
  const earlierNames = earlier.map((path) => basename(path));
  const present = await readdir(directory);
  const names = new Set([...present, ...earlierNames]);
  const hashes = await writer.server.json<Record<Build, string[]>>(`${ROUTES}/${program}/${version}.json`);
  const archives = Object.entries(packages).flatMap(([build, { sha256 }]) => {
    const url = archiveName({ program, version, build });
    return names.has(url) ? [[build, { url, hashes: zipHashFirst(hashes[build] ?? [`zh:${sha256}`]) }]] : [];
  });
  await writeWhole(join(directory, `${version}.json`), JSON.stringify({ archives: Object.fromEntries(archives) }));
  const versions = [
    version,
    ...present.map((name) => parseDocumentName(name) ?? '').filter(isVersion),
    ...earlierNames.flatMap((name) => parseRecordName(name) ?? []),
  ];
  const index = { versions: Object.fromEntries(versions.map((name) => [name, {}])) };
  await writeWhole(join(directory, 'index.json'), JSON.stringify(index));
}

async function importArchive(path: string, importer: Importer): Promise<TransferState> {
  const { reader, server } = importer;
  const archive = archiveAt(path);
  const target = `${ROUTES}/${pathOf(archive)}`;
  const [sha256, release] = [await reader.verify(path), await findRelease(reader, path, archive)];
  importer.targets.set(path, target);
  const state = (await importer.hasSame(target, sha256)) ? 'present' : 'stored';
  const { program, version } = archive;
  const record = `${ROUTES}/${program}/${recordName(version)}`;
  if (importer.isDryRun) {
    // Releases before 0.6 lack this route.
    if (release && state === 'stored') await server.json(`${record}/check`, 'POST', release).catch(ignoreNotFound);
    return state;
  }
  const mirrorLacksChecksums = async () =>
    lacksChecksums(program, unwrapRelease(await server.json<ExportedRelease>(record)));
  if (release && (state === 'stored' || (await mirrorLacksChecksums()))) await server.json(record, 'PUT', release);
  const uploadUnverified = async (error: LarderError): Promise<void> => {
    if (release || !hasCode(error, 'SEALED', 'NOT_FOUND', 'UPSTREAM_UNREACHABLE')) throw error;
    importer.requireTrust(error.message);
    if (error.code === 'NOT_FOUND') {
      await server.json('/admin/pins', 'PUT', { patterns: [`${program} ${version}`] });
      importer.notes.add(`${program} ${version} is now pinned, so that limits.disk keeps it: its registry lacks it`);
    }
    return importer.upload(path, `/admin/archives/${pathOf(archive)}?sha256=${sha256}`);
  };
  if (state === 'stored') await importer.upload(path, target).catch(uploadUnverified);
  if ((!release || lacksChecksums(program, unwrapRelease(release))) && (await mirrorLacksChecksums()))
    importer.notes.add(`${program} ${version}: ${NO_CHECKSUMS}; ${NO_CHECKSUMS_HINT}`);
  return state;
}

/** Returns undefined when the directory has no release, as after `providers mirror`. @throws NOT_FOUND, INTEGRITY */
async function findRelease(reader: ExportReader, path: string, archive: Archive): Promise<ExportedRelease | undefined> {
  const record = `${posix.dirname(path)}/${recordName(archive.version)}`;
  const bytes = await reader.read(record);
  if (!bytes) return readOldRelease((name) => reader.read(name), path, archive, reader.manifest.files[path]);
  return parseDisposable(exportedReleaseSchema, bytes.toString()) ?? refuseRecord(record);
}

async function refuseUnpacked(): Promise<never> {
  const message = 'it is skipped: an unpacked provider cannot be verified';
  throw new LarderError('INTEGRITY', message, { hint: 'import the zip of its release' });
}
