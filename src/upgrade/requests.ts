/** Translates the bodies that the admin API of 0.1 took. */
import type { Request } from 'express';
import * as z from 'zod';
import { LarderError } from '../common/errors.ts';
import { decodeText } from '../common/text.ts';
import { isTree } from '../terraform/syntax/yaml.ts';

const platform = z.union([z.string().transform((one) => [one]), z.array(z.string())]).optional();

export const needsQuery = z.object({
  file: z.string().min(1).optional().describe('With this name, the body is that file as it is'),
  platform,
  client: z.string().optional(),
});

export const lockQuery = z.object({
  platform,
  fetch: z.stringbool().optional(),
  partial: z.stringbool().optional().describe('For a lock file that is sent as it is: answer 200 despite failures'),
});

/** What a configuration in JSON syntax has at its top. */
const BLOCKS = ['terraform', 'provider', 'module', 'resource', 'data', 'ephemeral', 'variable', 'output', 'locals'];

/** Reads a request for warm or gaps: one of today, a named file, a warm list in JSON, or a configuration in JSON. */
export function readNeeds(req: Request, { file, platform: platforms, client }: z.infer<typeof needsQuery>): unknown {
  const text = readText(req);
  const asFile = (path: string): unknown => ({ files: [{ path, text }], platforms, client });
  if (file) return asFile(file);
  const body = parseJson(req, text);
  if (!isTree(body)) return body;
  if (BLOCKS.some((block) => [body[block]].flat().some(isTree)) && !('files' in body)) return asFile('main.tf.json');
  if ([body['providers'], body['modules']].flat().some(isTree)) return asFile('list.json');
  return { client, ...body, ...(platforms && { platforms }) };
}

export function readText({ body }: Request): string {
  return body ? decodeText(body) : '';
}

/** @throws INVALID_REQUEST */
export function parseJson(req: Request, text: string): unknown {
  const hint = 'send JSON with Content-Type: application/json, or a file with ?file=NAME';
  if (!req.is('json')) throw new LarderError('INVALID_REQUEST', 'the request has no body in JSON', { hint });
  try {
    return JSON.parse(text || '{}');
  } catch (error) {
    throw new LarderError('INVALID_REQUEST', (error as Error).message, { hint });
  }
}
