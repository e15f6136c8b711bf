import * as z from 'zod';

const checksumsSchema = z.object({
  /** The registry's own bytes, which are what the signature covers; empty when it publishes none. */
  shasums: z.string(),
  /** Base64; missing when the release is not signed. */
  signature: z.string().optional(),
  /** `signing_keys` of the registry's answer, passed on unchanged. */
  signingKeys: z.object({ gpg_public_keys: z.array(z.looseObject({ ascii_armor: z.string() })) }),
});
export type Checksums = z.infer<typeof checksumsSchema>;

/** What a registry says about one version of a provider. Cached, stored and exported as JSON. */
export const releaseSchema = z.object({
  packages: z.record(
    z.string(),
    z.object({
      /** Its name in SHA256SUMS. */
      filename: z.string(),
      /** Hexadecimal. */
      sha256: z.string(),
      /** The `h1:` hash, when the registry publishes it. */
      h1: z.string().optional(),
      /** In bytes, when the registry publishes it. */
      size: z.number().optional(),
      /** When the platform has a SHA256SUMS of its own. */
      checksums: checksumsSchema.optional(),
    }),
  ),
  ...checksumsSchema.shape,
  /** Of a CLI: everything that signs SHA256SUMS, in base64, by what follows this in the name. */
  signatures: z.record(z.string(), z.string()).optional(),
  protocols: z.array(z.string()),
  /** Why the registry could not tell about some platforms, by platform. */
  unanswered: z.record(z.string(), z.string()).optional(),
  /** `packages` of the registry's answer, passed on unchanged. */
  registryHashes: z.unknown().optional(),
});
export type Release = z.infer<typeof releaseSchema>;
