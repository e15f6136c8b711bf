import * as z from 'zod';

const checksumsSchema = z.object({
  /** The text of SHA256SUMS, unchanged because the signature covers it; empty when the registry publishes none. */
  shasums: z.string(),
  /** Base64; missing when the release is not signed. */
  signature: z.string().optional(),
  /** `signing_keys` of the registry's response, passed on unchanged. */
  signingKeys: z.object({ gpg_public_keys: z.array(z.looseObject({ ascii_armor: z.string() })) }),
});
export type Checksums = z.infer<typeof checksumsSchema>;

/** What an origin says about one version of a provider or a CLI. It is cached, stored and exported as JSON. */
export const releaseSchema = z.object({
  /** The archives, by `Build`. */
  packages: z.record(
    z.string(),
    z.object({
      /** The name of the archive in SHA256SUMS. */
      filename: z.string(),
      /** Hexadecimal. */
      sha256: z.string(),
      /** The `h1:` hash, when the registry publishes it. */
      h1: z.string().optional(),
      /** In bytes, when the registry publishes it. */
      size: z.number().optional(),
      /** Set only when the platform has a SHA256SUMS of its own. */
      checksums: checksumsSchema.optional(),
    }),
  ),
  ...checksumsSchema.shape,
  /** Only for a CLI: the signatures and certificates of SHA256SUMS in base64, by the suffix of their names, such as `.sig`. */
  signatures: z.record(z.string(), z.string()).optional(),
  protocols: z.array(z.string()),
  /** The error messages for platforms whose package document could not be read. */
  unanswered: z.record(z.string(), z.string()).optional(),
  /** `packages` of the registry's response, passed on unchanged. */
  registryHashes: z.unknown().optional(),
});
export type Release = z.infer<typeof releaseSchema>;

/**
 * A release as it is exported. That of a private provider lacks the other fields, so that releases before 0.6 refuse to
 * import it: they would serve it to anonymous clients.
 */
export const exportedReleaseSchema = z.union([
  z.object({ packages: releaseSchema.shape.packages, private: releaseSchema }),
  releaseSchema,
]);
export type ExportedRelease = z.infer<typeof exportedReleaseSchema>;

export function unwrapRelease(exported: ExportedRelease): Release {
  return 'private' in exported ? exported.private : exported;
}

/**
 * Orders the hashes of an archive for `VERSION.json`. Terraform stops at the first hash that matches, and checking an
 * `h1:` inflates the whole archive, which takes seconds for a large provider.
 */
export function zipHashFirst(hashes: readonly string[]): string[] {
  return hashes.toSorted((a, b) => Number(b.startsWith('zh:')) - Number(a.startsWith('zh:')));
}
