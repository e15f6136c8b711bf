import * as z from 'zod';
import { PROOFS } from './checksums.ts';

export const toolDetailsSchema = z.object({
  kind: z.literal('tool'),
  tag: z.string(),
  isPrivate: z.boolean(),
  example: z.string().optional().describe('The file to install from on linux_amd64, or else the first'),
  signer: z.object({ fingerprint: z.string(), name: z.string() }).optional(),
  files: z.array(
    z.object({
      name: z.string(),
      platform: z.string().optional(),
      bytes: z.number(),
      sha256: z.string().optional(),
      isStored: z.boolean(),
      verifiedBy: z.enum(PROOFS).describe("Signed checksums, the release's checksums, GitHub's digest, or nothing"),
      refusal: z.string().optional().describe('Why clients do not get it'),
    }),
  ),
  checksumFiles: z.array(z.string()).describe('With their signatures'),
});
export type ToolDetails = z.infer<typeof toolDetailsSchema>;
