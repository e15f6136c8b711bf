import * as z from 'zod';
import type { ModuleLocation } from '../../upstream/module-source.ts';

/** Where the files of a version are, at its registry and in the mirror. Cached and stored as JSON. */
export interface ModuleRelease {
  readonly location: ModuleLocation;
  /** The path of its package below the registry's modules, such as `acme/net/aws/1.0.0`. */
  readonly package: string;
  /** Whether a secret of a configured URL was taken out of the location. The registry is asked again for the files. */
  readonly isHidden?: boolean | undefined;
  /** Whether a record in a lower-case directory counts for every spelling of the address. */
  readonly anyCase?: boolean | undefined;
  /** Set when the package is that of another spelling of the address. It counts only while it has this SHA-256. */
  readonly twinSha256?: string | undefined;
}

/** Checks only what every release has written, so that the records of all of them are read. */
export const moduleReleaseSchema = z.looseObject({
  location: z.looseObject({}),
  package: z.string(),
}) as unknown as z.ZodType<ModuleRelease>;

export const SHA256 = /^[0-9a-f]{64}$/;

/** A git tag, and the commit that it leads to. */
export const taggedSchema = z.object({ tag: z.string(), commit: z.string().regex(/^[0-9a-f]{40,64}$/) });

/** The record in an export: a version whose package is stored. */
export const exportedVersionSchema = z.object({
  package: z.string().regex(/^[^/.]+\/[^/.]+\/[^/.]+\/[^/]+$/),
  subdir: z.string(),
  sha256: z.string().regex(SHA256),
  anyCase: z.boolean().optional(),
  /** Of a version of an own module. Its directory is `subdir`. */
  binding: taggedSchema.extend({ date: z.number() }).optional(),
});
export type ExportedVersion = z.infer<typeof exportedVersionSchema>;
