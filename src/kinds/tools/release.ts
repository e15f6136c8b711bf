import * as z from 'zod';
import type { ListedVersion } from '../../upstream/registry/version-list.ts';
import { FILE_NAME } from './file-names.ts';
import { movesSchema } from './moves.ts';

const releaseFile = z.object({
  name: z.string().regex(FILE_NAME),
  /** In bytes. */
  size: z.number().int().positive(),
  /** GitHub's asset ID, which is needed to download the files of a private repository. */
  id: z.number().int().optional(),
  /** From the release's checksums, or else GitHub's digest. Missing when there was neither at first. */
  sha256: z
    .string()
    .regex(/^[0-9a-f]{64}$/)
    .optional(),
  /** The Base64 content of a checksum file or a signature. It is part of the record, so it is never evicted. */
  content: z.base64().optional(),
});
export type ReleaseFile = z.infer<typeof releaseFile>;

/** The record of one version. It describes each file as the mirror first saw it at GitHub. */
export const releaseSchema = z.object({
  tag: z.string(),
  /** When the release or its latest file was published. */
  publishedAt: z.iso.datetime(),
  /** As marked at GitHub, whatever its version looks like. */
  isPrerelease: z.boolean(),
  isPrivate: z.boolean(),
  files: z.array(releaseFile),
  /** `movedTo` and `isWithdrawn` are for responses and exports. The store has `moved.json` and `withdrawn.json`. */
  movedTo: movesSchema.optional(),
  isWithdrawn: z.literal(true).optional(),
});
export type Release = z.infer<typeof releaseSchema>;

/** A release in the list of versions. `published` is its tag. */
export interface ListedRelease extends ListedVersion, Pick<Release, 'publishedAt'> {
  readonly isPrerelease: boolean;
  readonly fileNames: readonly string[];
}

/**
 * Keeps the original entry of each file, and adds new files. A replaced file is either a mistake or an attack.
 * @returns also the names of the files that have other bytes now
 */
export function mergeRelease(first: Release, later: Release): { release: Release; changed: string[] } {
  const laterFiles = new Map(later.files.map((file) => [file.name, file]));
  const changed: string[] = [];
  const kept = first.files.map((file) => {
    const now = laterFiles.get(file.name);
    laterFiles.delete(file.name);
    if (!now) return file;
    const differs = (key: 'size' | 'sha256' | 'content'): boolean =>
      Boolean(file[key] && now[key] && file[key] !== now[key]);
    if (differs('size') || differs('sha256') || differs('content')) changed.push(file.name);
    return now.id === undefined ? file : { ...file, id: now.id }; // the same bytes get a new ID when they are uploaded again
  });
  const { isPrerelease, isPrivate } = later;
  return { release: { ...first, isPrerelease, isPrivate, files: [...kept, ...laterFiles.values()] }, changed };
}
