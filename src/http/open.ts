import type { Response } from 'express';
import type { Mirrored } from '../mirror/mirrored.ts';

/**
 * Makes an address the subject of a request, so that the response can be cached and a download reaches the audit log.
 * @throws UNAUTHENTICATED when its registry refuses the client's own token
 */
export async function openForRequest<M extends Mirrored>(res: Response, mirrored: M): Promise<M> {
  await mirrored.confirmAccess();
  await mirrored.settle();
  res.locals.mirrored = mirrored;
  return mirrored;
}

export type WithVersion = { version: string };
export type WithFile = { file: string };
