/** What `larder publish` and the mirror tell each other. */
import * as z from 'zod';
import { isPlatform } from '../../../address/address.ts';
import { canonicalVersion } from '../../../address/version.ts';
import { MAX_ARTIFACT_BYTES } from '../../../cache/receive.ts';
import { MAX_PLATFORMS } from '../registry-client.ts';

const archiveSchema = z.strictObject({
  platform: z.string().refine(isPlatform, 'write it like linux_amd64'),
  filename: z.string().describe('Its name in SHA256SUMS'),
  sha256: z.string().regex(/^[0-9a-f]{64}$/),
  size: z.int().min(1).max(MAX_ARTIFACT_BYTES).describe('In bytes'),
});

export const publicationSchema = z.strictObject({
  namespace: z.string().describe('Of providers.namespaces, with or without its hostname'),
  type: z.string().describe("The provider's name"),
  version: z.string().refine((text) => canonicalVersion(text) === text, 'write it like 1.2.3'),
  archives: z
    .array(archiveSchema)
    .min(1)
    .max(MAX_PLATFORMS)
    .refine((all) => new Set(all.map(({ platform }) => platform)).size === all.length, 'a platform has two archives'),
  shasums: z.string().min(1).describe('The text of SHA256SUMS'),
  signature: z.base64().describe('Of SHA256SUMS'),
  key: z.string().describe('The public key of the signature, in ASCII armor'),
});
export type Publication = z.infer<typeof publicationSchema>;

export const publishedSchema = z.object({
  provider: z.string(),
  isNew: z.boolean().describe('False when the version is already published with these archives'),
});
export type Published = z.infer<typeof publishedSchema>;
