import { readFile } from 'node:fs/promises';
import * as z from 'zod';
import type { Build } from '../../address/format.ts';
import { decodeText } from '../../common/text.ts';
import { type Signer, verifySignature } from '../../upstream/registry/signature.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import type { Release } from './release.ts';

export const providerDetailsSchema = z.object({
  kind: z.literal('provider'),
  archives: z.array(z.object({ platform: z.string(), hashes: z.array(z.string()) })),
  signer: z.object({ fingerprint: z.string(), name: z.string() }).optional(),
});
export type ProviderDetails = z.infer<typeof providerDetailsSchema>;

/** Describes a version for its page in the web UI. @param hashes those of each archive */
export async function describeRelease(
  upstream: Upstream,
  release: Release,
  hashes: Record<Build, string[]>,
): Promise<ProviderDetails> {
  const archives = Object.keys(hashes)
    .sort()
    .map((platform) => ({ platform, hashes: hashes[platform] ?? [] }));
  return { kind: 'provider', archives, signer: await findSigner(upstream, release) };
}

/** Verifies the signature again, because the settings may have let a release pass without a valid one. */
async function findSigner(
  { key }: Upstream,
  { shasums, signature, signingKeys }: Release,
): Promise<Signer | undefined> {
  if (!signature) return undefined;
  const keys = key ? [decodeText(await readFile(key))] : signingKeys.gpg_public_keys.map((each) => each.ascii_armor);
  return verifySignature('', Buffer.from(shasums), Buffer.from(signature, 'base64'), keys).catch(() => undefined);
}
