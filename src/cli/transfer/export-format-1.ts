/** Reads the exports of 0.1. They have providers in `providers/`, hostnames in Unicode, and the records of its store. */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { archiveName } from '../../address/archive.ts';
import { parseDisposable } from '../../common/json.ts';
import { packageRecordSchema } from '../../kinds/modules/format-1.ts';
import { releasePaths } from '../../kinds/providers/format-1.ts';
import { parseProviderAddress } from '../../terraform/sources.ts';
import { currentPath } from '../../transfer/format-1.ts';
import { hashBytes, ignoreMissing, type Manifest } from '../../transfer/manifest.ts';

const listed = z.object({
  address: z.string().regex(/^[^./\\][^/\\]*(?:\/[^./\\]+){2,3}$/),
  version: z.string().regex(/^[\w.+-]+$/),
  sha256: z.string(),
});
const manifestSchema = z.object({
  format: z.literal(1),
  archives: z.array(listed.extend({ platform: z.string().regex(/^\w+$/) })),
  packages: z.array(listed.extend({ subdir: z.string() })),
  releases: z.array(listed).default([]),
});

export function isOldExport(root: string, manifest: Buffer | undefined): boolean {
  return existsSync(join(root, 'providers')) || parseDisposable(manifestSchema, manifest?.toString()) !== undefined;
}

/**
 * Translates a manifest; returns undefined unless it is one of 0.1. Such a manifest has no digests of records. So a
 * record that agrees with the manifest is given its actual digest here, and any other record is given a digest that
 * cannot match, which makes `import` refuse it.
 * @param paths what is in the directory
 */
export async function upgradeManifest(
  root: string,
  bytes: Buffer | undefined,
  paths: readonly string[],
): Promise<Manifest | undefined> {
  const old = parseDisposable(manifestSchema, bytes?.toString());
  if (!old) return undefined;
  const spellings = new Map(paths.map((path) => [currentPath(path), path]));
  const spell = (path: string): string => spellings.get(path) ?? path;
  const read = (path: string): Promise<Buffer | undefined> => readFile(join(root, spell(path))).catch(ignoreMissing);
  const files: Manifest['files'] = {};
  for (const { address, version, platform, sha256 } of old.archives)
    files[
      spell(`providers/${address}/${archiveName({ program: parseProviderAddress(address), version, build: platform })}`)
    ] = sha256;
  for (const { address, version, subdir, sha256 } of old.packages) {
    const path = `modules/${address}/${version}`;
    const record = await read(`${path}.json`);
    const agrees = record && parseDisposable(packageRecordSchema, record.toString())?.subdir === subdir;
    files[spell(`${path}.json`)] = agrees ? hashBytes(record) : '';
    files[spell(`${path}.tar.gz`)] = sha256;
  }
  for (const { address, version, sha256 } of old.releases) {
    const names = releasePaths(`providers/${address}`, parseProviderAddress(address), version);
    const contents = await Promise.all(names.map(read));
    const pieces = contents.flatMap((content) => [Buffer.from(`${content?.length ?? '-'}\n`), content ?? Buffer.of()]);
    const agrees = hashBytes(Buffer.concat(pieces)) === sha256;
    for (const [index, name] of names.entries()) {
      const content = contents[index];
      if (content || !agrees) files[spell(name)] = content && agrees ? hashBytes(content) : '';
    }
  }
  return { files, absent: {} };
}
