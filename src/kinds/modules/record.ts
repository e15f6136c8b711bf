import * as z from 'zod';
import type { ModuleLocation } from '../../upstream/registry/module-source.ts';

export const SHA256 = /^[0-9a-f]{64}$/;
export const COMMIT = /^[0-9a-f]{40,64}$/;

/** A git tag, and the commit that it leads to. */
export const taggedSchema = z.object({ tag: z.string(), commit: z.string().regex(COMMIT) });

/** The binding of a version of an own module, as it is sent with the package. Its directory is the `subdir`. */
export const carriedBindingSchema = taggedSchema.extend({ date: z.number() });
export type CarriedBinding = z.infer<typeof carriedBindingSchema>;

/** What an origin says about a version. Only an own module has a binding. */
export type BoundLocation = ModuleLocation & { readonly binding?: CarriedBinding | undefined };

/** Where the files of a version are, at its registry and in the mirror. Cached and stored as JSON. */
export interface ModuleRelease {
  readonly location: BoundLocation;
  /** The path of its package below the registry's modules, such as `acme/net/aws/1.0.0`. */
  readonly package: string;
  /** Whether a secret of a configured URL was removed from the location. It is requested again for a download. */
  readonly isHidden?: boolean | undefined;
  /** Whether a record in a lower-case directory counts for every spelling of the address. */
  readonly anyCase?: boolean | undefined;
  /** Set when the package is that of another spelling of the address. It counts only while it has this SHA-256. */
  readonly twinSha256?: string | undefined;
}

/** Checks only the fields that every release of Larder has written, so that all their records can be read. */
export const moduleReleaseSchema = z.looseObject({
  location: z.looseObject({ binding: carriedBindingSchema.optional() }),
  package: z.string(),
}) as unknown as z.ZodType<ModuleRelease>;

/**
 * Returns the commit and the directory that the package of an own module was made from. Returns undefined when the record
 * does not tell, as one that 0.4 has imported or got through a chain.
 */
export function originIn({ location }: ModuleRelease): { commit: string; directory: string } | undefined {
  if ('elsewhere' in location) return undefined;
  const ref = 'source' in location && 'git' in location.source ? location.source.ref : undefined;
  const commit = location.binding?.commit ?? COMMIT.exec(ref ?? '')?.[0];
  return commit ? { commit, directory: location.subdir } : undefined;
}

/** The record in an export: a version whose package is stored. */
export const exportedVersionSchema = z.object({
  package: z.string().regex(/^[^/.]+\/[^/.]+\/[^/.]+\/[^/]+$/),
  subdir: z.string(),
  sha256: z.string().regex(SHA256),
  anyCase: z.boolean().optional(),
  binding: carriedBindingSchema.optional(),
  isPrivate: z.boolean().optional().describe('Of an own module: whether clients need a token for it'),
});
export type ExportedVersion = z.infer<typeof exportedVersionSchema>;

/** 0.4 marks an own module only by its binding, and does not say whether it is private. */
export function isPrivateVersion({ isPrivate, binding }: ExportedVersion): boolean {
  return isPrivate ?? binding !== undefined;
}
