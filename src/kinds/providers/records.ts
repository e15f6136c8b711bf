import { open } from 'node:fs/promises';
import type { Program } from '../../address/archive.ts';
import { type Build, formatOf, ZIP } from '../../address/format.ts';
import type { Version } from '../../address/version.ts';
import type { Place } from '../../cache/stored-artifacts.ts';
import { hasCode } from '../../common/errors.ts';
import { FirstReleases } from '../../mirror/first-releases.ts';
import type { RequestStore, StoreParts } from '../../mirror/request-store.ts';
import { storing, withLocalCopy } from '../../storage/files.ts';
import type { Layout } from '../../storage/layout.ts';
import type { SharedParts } from '../kind.ts';
import { archivePath, parseArchivePath, recordPath } from './layout.ts';
import { mergeRelease } from './merge-release.ts';
import { type Release, releaseSchema } from './release.ts';

export type RecordParts = StoreParts & Pick<SharedParts, 'scratch' | 'hashZip'>;

/** The records of the releases of one provider or CLI. */
export class ProviderRecords extends FirstReleases<Release> {
  constructor(
    parts: RecordParts,
    store: RequestStore,
    private readonly program: Program,
    private readonly layout: Layout,
  ) {
    const buildOf = (path: string): Build => parseArchivePath(path)?.build ?? '';
    super(parts, store, {
      layout,
      address: `${program}`,
      schema: releaseSchema,
      recordOf: (version) => recordPath(program, version, layout),
      merge: (_version, first, later) => (first ? mergeRelease(first, later) : { release: later, changed: [] }),
      sha256Of: (_version, { packages }, path) => packages[buildOf(path)]?.sha256,
      computeHash: (path, sha256) => (formatOf(buildOf(path)) === ZIP ? hashStoredZip(parts, path) : `zh:${sha256}`),
    });
  }

  placeOfArchive(version: Version, build: Build): Place {
    const isInDoubt = async (recorded: string): Promise<boolean> => {
      const release = await this.read(version);
      const shasums = (release?.packages[build]?.checksums ?? release)?.shasums;
      return Boolean(shasums && !shasums.toLowerCase().includes(recorded));
    };
    return { ...this.placeOf(version, archivePath({ program: this.program, version, build }, this.layout)), isInDoubt };
  }
}

/** Computes the `h1:` hash from a local copy, because the store may be a bucket. Returns '' if it is not a zip. */
async function hashStoredZip({ files, scratch, hashZip }: RecordParts, path: string): Promise<string> {
  const stored = await files.open(path);
  if (!stored) return '';
  return withLocalCopy(stored, scratch, async (copy) => {
    const file = await storing(() => open(copy));
    return hashZip(file.fd).finally(() => file.close());
  }).catch((error) => {
    if (!hasCode(error, 'UPSTREAM_INVALID')) throw error;
    return ''; // it is past a limit, so it was never stored like this
  });
}
