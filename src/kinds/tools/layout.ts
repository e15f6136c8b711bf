import type { Tool } from '../../address/tool.ts';
import { isVersion, type Version } from '../../address/version.ts';
import type { Layout, ParsedPath } from '../../storage/layout.ts';
import { splitPath } from '../../storage/listing.ts';
import { FILE_NAME, platformOf } from './file-names.ts';

const ROOT = 'tools';
const RECORD = 'release.json';
/** Replicas before 0.4 mistake any name that ends in `.zip` or `.tar.gz` for a provider or a module. */
const ARTIFACT = '.asset';
const FIRST_HASH = '.first';
const MOVES = 'moved.json';

/**
 * `tools/github.com/OWNER/NAME/` has `VERSION@release.json`, and for each file `VERSION@FILE.asset` with its `.sha256`.
 * A file without a published checksum also has `VERSION@FILE.first`, which outlasts an eviction.
 * `moved.json` is a record of the whole tool.
 */
export const toolLayout: Layout = {
  kind: 'tool',
  root: ROOT,
  directoryOf: (address) => `${ROOT}/${address}`,
  isArtifact: (name) => name.endsWith(ARTIFACT),
  hashPathOf: (artifact) => `${artifact}.sha256`,
  parse(path): ParsedPath | undefined {
    const [directory, name] = splitPath(path);
    const address = directory.slice(ROOT.length + 1);
    const asset = parseAssetName(name);
    if (asset)
      return { role: 'artifact', kind: 'tool', address, version: asset.version, platform: platformOf(asset.file) };
    if (name === MOVES) return { role: 'record', kind: 'tool', address, version: '' };
    const [version = '', rest = ''] = name.split('@');
    const isRecord = isVersion(version) && (rest === RECORD || rest.endsWith(FIRST_HASH));
    return isRecord ? { role: 'record', kind: 'tool', address, version } : undefined;
  },
};

export function recordPath(tool: Tool, version: Version): string {
  return `${ROOT}/${tool}/${version}@${RECORD}`;
}

export function movesPath(tool: Tool): string {
  return `${ROOT}/${tool}/${MOVES}`;
}

export function assetPath(tool: Tool, version: Version, file: string): string {
  return `${ROOT}/${tool}/${version}@${file}${ARTIFACT}`;
}

export function firstHashPath(tool: Tool, version: Version, file: string): string {
  return `${ROOT}/${tool}/${version}@${file}${FIRST_HASH}`;
}

/** Reads the last part of an `assetPath`. Returns undefined for any other name. */
export function parseAssetName(name: string): { version: Version; file: string } | undefined {
  if (!name.endsWith(ARTIFACT)) return undefined;
  const [version = '', file = '', ...rest] = name.slice(0, -ARTIFACT.length).split('@');
  return isVersion(version) && FILE_NAME.test(file) && rest.length === 0 ? { version, file } : undefined;
}
