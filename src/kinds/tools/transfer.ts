import { TOOL_HOST, Tool } from '../../address/tool.ts';
import { isVersion, type Version } from '../../address/version.ts';
import { explain, LarderError } from '../../common/errors.ts';
import { parseDisposable } from '../../common/json.ts';
import type { TransferState } from '../../transfer/admin-api.ts';
import { refuseRecord } from '../../transfer/export-reader.ts';
import type { ExportWriter } from '../../transfer/export-writer.ts';
import type { Importer } from '../../transfer/importer.ts';
import type { StoredVersion, Transfer } from '../../transfer/transfer.ts';
import type { ToolDetails } from './details.ts';
import { FILE_NAME, platformOf } from './file-names.ts';
import { type Release, releaseSchema } from './release.ts';

const ROUTES = '/admin/files';
const ITEM = /^tools\/([^/]+\/[^/]+\/[^/]+)\/([^/]+)\/([^/]+)(?<!\.partial)$/;

/** An export has `tools/ADDRESS/VERSION.release.json`, with the checksums in it, and the files in `tools/ADDRESS/VERSION/`. */
export const toolTransfer: Transfer = {
  owns: (path) => path.startsWith(`tools/${TOOL_HOST}/`),
  pathsOf: ({ address, version }) => [recordPath(address, version)],
  isItem: (path) => ITEM.test(path),
  normalize: (item) => item,
  export: exportVersion,

  isUnlisted(path, stored) {
    const [, address, version, name = ''] = ITEM.exec(path) ?? [];
    const entry = stored.find((each) => each.kind === 'tool' && each.address === address && each.version === version);
    return entry !== undefined && isFor(entry, name);
  },

  subjectAt(item) {
    const { address, version } = fileAt(item);
    return { kind: 'tool', address, version };
  },

  async importAll(paths, importer) {
    for (const path of paths) if (ITEM.test(path)) await importer.take(path, () => importFile(path, importer));
  },

  hasEarlier: (item, importer) => importer.hasSame(routeOf(item), importer.reader.findEarlier(item)?.sha256),
};

function recordPath(address: string, version: Version): string {
  return `tools/${address}/${version}.release.json`;
}

/** @throws INVALID_ADDRESS unless the path is that of a release file */
function fileAt(item: string): { address: string; version: Version; name: string } {
  const [, address = '', version = '', name = ''] = ITEM.exec(item) ?? [];
  if (isVersion(version) && FILE_NAME.test(name)) return { address: `${Tool.parse(address)}`, version, name };
  throw new LarderError('INVALID_ADDRESS', 'it is skipped: no file of a tool has such a path');
}

function routeOf(item: string): string {
  const { address, version, name } = fileAt(item);
  return `${ROUTES}/tools/${address}/${version}/${name}`;
}

/** Whether a file is for one of the platforms, or for no particular one. */
function isFor({ platforms }: StoredVersion, name: string): boolean {
  const platform = platformOf(name);
  return platform === undefined || platforms.includes(platform);
}

async function exportVersion(stored: StoredVersion, writer: ExportWriter): Promise<TransferState> {
  const { address, version } = stored;
  const directory = `tools/${address}/${version}`;
  const details = await writer.server.json<ToolDetails>(`${ROUTES}/${directory}.json`);
  const files = details.files.filter(({ name, isStored }) => isStored && isFor(stored, name));
  const lacking = stored.platforms.find((platform) => !files.some((file) => file.platform === platform));
  const errors: unknown[] = [];
  if (lacking || files.length === 0) {
    const message = `its file${lacking ? ` for ${lacking}` : ''} is damaged, or has not been verified`;
    errors.push(new LarderError('INTEGRITY', message, { hint: 'run larder verify' }));
  }
  let state: TransferState = 'present';
  if (!files.every(({ name, sha256 = '' }) => writer.isCarried(`${directory}/${name}`, sha256))) {
    const record = recordPath(address, version);
    await writer.writeRecord(record, await writer.server.json<Release>(`${ROUTES}/${record}`));
    for (const { name } of files) {
      const outcome = await writer.download(`${directory}/${name}`).catch((error) => void errors.push(error));
      if (outcome === 'stored') state = 'stored';
    }
  }
  if (errors.length > 0) throw new LarderError('STORAGE', errors.map(explain).join('; '));
  return state;
}

async function importFile(path: string, importer: Importer): Promise<TransferState> {
  const { reader, server } = importer;
  const { address, version } = fileAt(path);
  const [target, record] = [routeOf(path), recordPath(address, version)];
  const [sha256, bytes] = [await reader.verify(path), await reader.read(record)];
  if (!bytes) throw new LarderError('NOT_FOUND', `the export lacks ${record}`, { hint: 'copy or export it again' });
  const release = parseDisposable(releaseSchema, bytes.toString()) ?? refuseRecord(record);
  importer.targets.set(path, target);
  const isPresent = await importer.hasSame(target, sha256);
  if (importer.isDryRun) return isPresent ? 'present' : 'stored';
  // A mirror that has the file may not know yet that the release was withdrawn or the repository has moved.
  if (!isPresent || release.isWithdrawn || release.movedTo) await server.json(`${ROUTES}/${record}`, 'PUT', release);
  if (isPresent) return 'present';
  await importer.upload(path, target);
  return 'stored';
}
