/** Random secrets, and the encryption that download links, job tokens and session cookies share. Each has its own key. */
import { randomBytes } from 'node:crypto';
import { EncryptJWT, type JWTPayload, jwtDecrypt } from 'jose';
import * as z from 'zod';
import type { StateFile } from '../../storage/state.ts';

/** Returns 32 random bytes in base64url, for a token or a key. */
export function createSecret(): string {
  return randomBytes(32).toString('base64url');
}

export const keySchema: z.ZodString = z.string().regex(/^[\w+/-]{43}=?\s*$/, 'expected a key of 32 bytes in base64url');

/** Describes a file with a key for all replicas, which the first of them creates. */
export function keyFile(path: string): StateFile<string | undefined> {
  return { path, schema: keySchema, initial: undefined, isKey: true };
}

/**
 * Returns an encrypted JWT, which nobody can read or change without the key.
 * @param expiresAt in milliseconds since the epoch
 */
export function encrypt(claims: JWTPayload, key: string, expiresAt: number): Promise<string> {
  return new EncryptJWT(claims)
    .setProtectedHeader({ alg: 'dir', enc: 'A256GCM' })
    .setExpirationTime(new Date(expiresAt))
    .encrypt(Buffer.from(key, 'base64url'));
}

/**
 * Returns the claims that `encrypt` was given.
 * @param audience what the claim `aud` has to be
 * @throws the errors of jose, such as JWTExpired
 */
export async function decrypt<Claims>(jwt: string, key: string, audience?: string): Promise<Claims & JWTPayload> {
  const checks = audience === undefined ? {} : { audience };
  return (await jwtDecrypt<Claims>(jwt, Buffer.from(key, 'base64url'), checks)).payload;
}
