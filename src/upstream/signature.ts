import { LarderError } from '../errors.ts';

/**
 * Verifies the OpenPGP signature of a release's SHA256SUMS, binary or armored. A key may have expired, as it may for
 * the CLIs: publishers rarely sign old releases again.
 * @param release for the error
 * @throws INTEGRITY
 */
export async function verifySignature(
  release: string,
  shasums: Buffer,
  signature: Buffer,
  armoredKeys: readonly string[],
): Promise<void> {
  const { createMessage, readKeys, readSignature } = await import('openpgp'); // loaded late, for a faster start
  try {
    const text = signature.toString('latin1').trimStart();
    const isArmored = text.startsWith('-----BEGIN');
    const { packets } = await (isArmored
      ? readSignature({ armoredSignature: text })
      : readSignature({ binarySignature: signature }));
    const read = await Promise.allSettled(armoredKeys.map((armoredKeys) => readKeys({ armoredKeys })));
    const keys = read.flatMap((result) => (result.status === 'fulfilled' ? result.value : []));
    const [signed = {}] = (await createMessage({ binary: shasums })).packets;
    // The library's own `verify` refuses expired keys, and those that were prolonged after the release.
    const attempts = packets.flatMap((packet) =>
      keys.flatMap((key) =>
        key.getKeys(packet.issuerKeyID).map(async ({ keyPacket }) => {
          if (await key.isRevoked()) throw new Error('its key has been revoked');
          await packet.verify(keyPacket, packet.signatureType ?? 0, signed, packet.created ?? undefined, true);
        }),
      ),
    );
    if (attempts.length === 0) throw new Error('it was made with none of the keys that the registry gives');
    await Promise.any(attempts);
  } catch (error) {
    const [cause] = error instanceof AggregateError ? error.errors : [error];
    const { message } = cause as Error;
    throw new LarderError('INTEGRITY', `the signature of ${release} is not valid: ${message}`, { cause });
  }
}
