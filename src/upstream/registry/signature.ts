import type { Key, Subkey } from 'openpgp';
import { LarderError } from '../../common/errors.ts';

/** The size limit for a signature, and for all keys together. Both are untrusted, and parsed in the main thread. */
const MAX_BYTES = 2 ** 20;
/** The limit of signatures in a file, because verifying each one hashes all of SHA256SUMS. One or two are usual. */
const MAX_SIGNATURES = 8;

/** The primary key behind a signature. */
export interface Signer {
  readonly fingerprint: string;
  /** The key's user ID, which its owner has chosen freely. */
  readonly name: string;
}

/**
 * Verifies the OpenPGP signature of a release's SHA256SUMS, binary or armored. As for the CLIs, the key may have
 * expired and the digest may be SHA-1: publishers rarely sign old releases again.
 * @param release for the error
 * @throws INTEGRITY
 */
export async function verifySignature(
  release: string,
  shasums: Buffer,
  signature: Buffer,
  armoredKeys: readonly string[],
): Promise<Signer> {
  const { config, createMessage, enums, readKeys, readSignature } = await import('openpgp'); // loaded late, for a faster start
  const withSha1 = { ...config, rejectMessageHashAlgorithms: new Set([enums.hash.md5, enums.hash.ripemd]) };
  try {
    if (signature.length > MAX_BYTES || armoredKeys.join('').length > MAX_BYTES)
      throw new Error('it or its keys have more than 1 MiB');
    const { packets } = await readSignature({ binarySignature: await toBinarySignature(signature) });
    const read = await Promise.allSettled(armoredKeys.map((armoredKeys) => readKeys({ armoredKeys })));
    const keys = read.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
    const [signed = {}] = (await createMessage({ binary: shasums })).packets;
    if (packets.length > MAX_SIGNATURES) throw new Error(`its file has more than ${MAX_SIGNATURES} signatures`);
    const candidates = packets.flatMap((packet) =>
      keys.flatMap((key) => key.getKeys(packet.issuerKeyID).map((signer) => ({ packet, key, signer }))),
    );
    if (candidates.length === 0)
      throw new Error('it was made with none of the keys that the registry or the settings give');
    if (candidates.length > MAX_SIGNATURES) throw new Error(`more than ${MAX_SIGNATURES} keys claim to have made it`);
    // The library's own `verify` refuses expired keys, and those that were prolonged after the release.
    const attempts = candidates.map(async ({ packet, key, signer }) => {
      await checkSigner(key, signer);
      await packet.verify(
        signer.keyPacket,
        packet.signatureType ?? 0,
        signed,
        packet.created ?? undefined,
        true,
        withSha1,
      );
      return { fingerprint: key.getFingerprint().toUpperCase(), name: key.getUserIDs()[0] ?? '' };
    });
    return await Promise.any(attempts);
  } catch (error) {
    const [cause] = error instanceof AggregateError ? error.errors : [error];
    const { message } = cause as Error;
    throw new LarderError('INTEGRITY', `the signature of ${release} is not valid: ${message}`, { cause });
  }
}

/** Removes the ASCII armor from a signature that has one. The CLIs read only binary signatures. */
export async function toBinarySignature(signature: Buffer): Promise<Buffer> {
  const armoredSignature = signature.toString('latin1').trimStart();
  if (!armoredSignature.startsWith('-----BEGIN')) return signature;
  const { readSignature } = await import('openpgp');
  return Buffer.from((await readSignature({ armoredSignature })).write() as Uint8Array);
}

/** Throws when a key, or the subkey that has signed, is revoked, or when the subkey does not belong to the key. */
async function checkSigner(key: Key, signer: Key | Subkey): Promise<void> {
  if (await key.isRevoked()) throw new Error('its key has been revoked');
  if (!('bindingSignatures' in signer)) return;
  const bound = { key: key.keyPacket, bind: signer.keyPacket };
  const hasValid = async (signatures: Subkey['bindingSignatures']): Promise<boolean> => {
    const checks = signatures.map((each) =>
      each.verify(key.keyPacket, each.signatureType ?? 0, bound, each.created ?? undefined),
    );
    return (await Promise.allSettled(checks)).some(({ status }) => status === 'fulfilled');
  };
  if (await hasValid(signer.revocationSignatures)) throw new Error('its subkey has been revoked');
  if (!(await hasValid(signer.bindingSignatures))) throw new Error('its subkey does not belong to the key');
}
