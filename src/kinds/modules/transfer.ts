import * as z from 'zod';
import type { Module } from '../../address/address.ts';
import { parseVersion, type Version } from '../../address/version.ts';
import { ignoreNotFound, LarderError } from '../../common/errors.ts';
import { parseDisposable } from '../../common/json.ts';
import { isInLayout, type ParsedPath } from '../../storage/layout.ts';
import { type AdminApi, isBefore04, type TransferState } from '../../transfer/admin-api.ts';
import { refuseRecord } from '../../transfer/export-reader.ts';
import type { ExportWriter } from '../../transfer/export-writer.ts';
import { upgradeExportedPath } from '../../transfer/format-1.ts';
import type { Importer } from '../../transfer/importer.ts';
import { hashBytes } from '../../transfer/manifest.ts';
import type { StoredVersion, Transfer } from '../../transfer/transfer.ts';
import { upgradeModuleRecord } from './format-1.ts';
import { hostnameIn, moduleLayout, packagePath, parseModulePath, recordBeside, recordPath } from './layout.ts';
import { rebindCommand } from './own/bindings.ts';
import { type ExportedVersion, exportedVersionSchema, isPrivateVersion } from './record.ts';

/**
 * An export's record of a private version. The commands of 0.3 and 0.4 would drop unknown fields, and pass the module
 * to a mirror that serves it to anonymous clients. They refuse this form, and continue with the other items.
 */
const privateRecordSchema = z.object({ private: exportedVersionSchema });

/** Returns the role of a file in an export; undefined unless it is in the directory of a module. */
function roleOf(path: string): ParsedPath['role'] | undefined {
  return isInLayout(moduleLayout, path) && path.split('/').length === 6 ? moduleLayout.parse(path)?.role : undefined;
}

/** The item of a version is its record, which names its package. A package is an item only when no record names it. */
export const moduleTransfer: Transfer = {
  owns: (path) => roleOf(path) !== undefined,
  pathsOf: ({ address, version }) => [recordPath(address, version)],
  isUnlisted: (path) => roleOf(path) === 'artifact',
  isItem: (path) => roleOf(path) === 'record',
  normalize: (item) => (roleOf(item) === 'artifact' ? recordBeside(item) : item),
  export: exportVersion,

  subjectAt(item) {
    const { module, version } = versionAt(item);
    return { kind: 'module', address: `${module}`, version };
  },

  async importAll(paths, importer) {
    const named = new Set<string>();
    for (const path of paths.filter((each) => roleOf(each) === 'record'))
      await importer.take(path, () => importVersion(path, importer, named));
    for (const path of paths.filter((each) => roleOf(each) === 'artifact' && !named.has(each)))
      await importer.take(path, () => importPackage(path, importer));
  },

  hasEarlier: async (item, importer) => (await importer.findTag(routeOfPackage(item))) !== undefined,
};

/** Reads the path of a version's record or package. @throws INVALID_ADDRESS */
function versionAt(path: string): { module: Module; version: Version } {
  const { module, last } = parseModulePath(path);
  return { module, version: parseVersion(last) };
}

function routeOfRecord(module: Module, version: Version): string {
  return `/admin/files/${recordPath(`${module}`, version)}`;
}

/** Returns the route that has the package of a version, in whichever directory the mirror keeps it. */
function routeOfPackage(item: string): string {
  const { module, version } = versionAt(item);
  return `/admin/packages/${module}/${version}.tar.gz`;
}

async function exportVersion({ address, version }: StoredVersion, writer: ExportWriter): Promise<TransferState> {
  const path = recordPath(address, version);
  const found = await writer.server.json<ExportedVersion>(`/admin/files/${path}`);
  if (!found.sha256) throw new LarderError('NOT_FOUND', 'its package is not intact', { hint: 'run larder verify' });
  const file = packagePath(hostnameIn(path), found.package);
  const state = await writer.download(file);
  const record = isPrivateVersion(found) ? { private: found } : found;
  if (state === 'present' && writer.isCarried(path, hashBytes(JSON.stringify(record)))) return state;
  // A version may be new although an earlier export has carried its package for another module.
  const isNew = !writer.has(path) && writer.carried.earlier[file] !== undefined;
  await writer.writeRecord(path, record);
  return isNew ? 'stored' : state;
}

/** Imports the record of a version, and then its package. @param named gets the path of the package */
async function importVersion(path: string, importer: Importer, named: Set<string>): Promise<TransferState> {
  const { reader, server } = importer;
  const { module, version } = versionAt(path);
  const text = `${await reader.read(path)}`;
  const record =
    parseDisposable(privateRecordSchema, text)?.private ??
    parseDisposable(exportedVersionSchema, text) ??
    upgradeModuleRecord(text, module, version) ??
    refuseRecord(path);
  const file = packagePath(hostnameIn(path), record.package);
  named.add(file);
  const isLeftOut = reader.findEarlier(file) !== undefined;
  if (!isLeftOut) await reader.verify(file);
  const target = routeOfPackage(path);
  importer.targets.set(path, target);
  if (record.binding || record.isPrivate || importer.isDryRun) await checkVersion(server, module, version, record);
  if (await importer.findTag(target)) return 'present';
  if (importer.isDryRun) return 'stored';
  await server.json(routeOfRecord(module, version), 'PUT', record);
  if (await importer.findTag(target)) return 'stored'; // the mirror has the package for another module
  if (isLeftOut) throw importer.explainSkippedExport(file, `${module}`);
  await importer.upload(file, `/admin/files/${upgradeExportedPath(file)}`);
  return 'stored';
}

/**
 * Checks whether the mirror accepts a version. Earlier releases lack that route: 0.3 serves every module to anonymous
 * clients, and 0.4 knows an own module only by its binding.
 * @throws NOT_ALLOWED when the mirror would not keep the module private; INTEGRITY when it has another commit
 */
async function checkVersion(
  server: AdminApi,
  module: Module,
  version: Version,
  record: ExportedVersion,
): Promise<void> {
  const route = routeOfRecord(module, version);
  if (await server.json(`${route}/check`, 'POST', record).catch(ignoreNotFound)) return;
  if (isPrivateVersion(record) && (!record.binding || (await isBefore04(server)))) {
    const message = `${module} is private, and the mirror is of a release that would not keep it so`;
    throw new LarderError('NOT_ALLOWED', message, { hint: 'upgrade the mirror, and import it again' });
  }
  // Without a stored version this fails, and there is nothing to compare. The import itself reports any other trouble.
  const stored = record.binding && (await server.json<ExportedVersion>(route).catch(() => undefined));
  const [here, there] = [stored?.binding?.commit, record.binding?.commit];
  if (!here || here === there) return;
  const message = `${module} ${version} is bound to commit ${here}, and in the export to ${there}`;
  throw new LarderError('INTEGRITY', message, {
    hint: `run ${rebindCommand(`${module}`, version)} to accept the export`,
  });
}

/** Imports a package that no record names. */
async function importPackage(path: string, importer: Importer): Promise<TransferState> {
  const sha256 = await importer.reader.verify(path);
  if (importer.reader.paths.has(recordBeside(path)) || !/\/\d+\.\d[^/]*$/.test(path))
    throw new LarderError('NOT_FOUND', "it is skipped: the module's VERSION.json is missing or damaged", {
      hint: 'export it again',
    });
  const target = routeOfPackage(path);
  importer.targets.set(path, target);
  if (await importer.findTag(target)) return 'present';
  importer.requireTrust('it has no record');
  if (!importer.isDryRun) await importer.upload(path, `${target}?sha256=${sha256}`);
  return 'stored';
}
