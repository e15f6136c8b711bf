/** Translates the bodies that the admin API of 0.1 took. */
import type { Request } from 'express';
import * as z from 'zod';
import { explain, LarderError } from '../common/errors.ts';
import { decodeText } from '../common/text.ts';
import type { ConfigFile } from '../terraform/input.ts';
import { needsSchema } from '../terraform/needs.ts';
import { isTree, type Tree } from '../terraform/syntax/yaml.ts';
import { MAX_LENGTH } from '../terraform/warm-list.ts';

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

/** A version that is written as a number. `JSON.parse` would turn 1.10 into 1.1. */
const UNQUOTED_VERSION = /("version"\s*:\s*)(\d+(?:\.\d+)?)(?=\s*[,}])/g;

/** Reads a request for warm or gaps: one of today, a named file, or a configuration in JSON. */
export function readNeeds(req: Request, { file, platform: platforms, client }: z.infer<typeof needsQuery>): unknown {
  const text = readText(req);
  const asFile = (path: string): unknown => ({ files: [{ path, text }], platforms, client });
  if (file) return asFile(file);
  const body = parseJson(req, text.replace(UNQUOTED_VERSION, '$1"$2"'));
  if (!isTree(body)) return body;
  if (isConfiguration(body)) return asFile('main.tf.json');
  const needs = { client, ...body, ...(platforms && { platforms }) };
  const isList = text.length <= MAX_LENGTH && [body['providers'], body['modules']].flat().some(isTree);
  return isList ? keepValidParts(needs) : needs;
}

/** `{"provider": {"source": "a/b"}}` is no configuration, but a list with a misspelled field. */
function isConfiguration(body: Tree): boolean {
  const isBlock = (value: unknown): boolean => isTree(value) && typeof value['source'] !== 'string';
  return !('files' in body) && BLOCKS.some((type) => [body[type]].flat().some(isBlock));
}

/**
 * In 0.1, a mistake in a list with `source` and `version` did not stop the rest. So each invalid part of such a body
 * becomes an unreadable file, which the result names as a problem.
 */
function keepValidParts(body: Tree): Tree {
  const invalid: ConfigFile[] = [];
  const isValid = (path: string, part: Tree): boolean => {
    const error = findMistake(part);
    if (error) invalid.push({ path, text: '', error });
    return !error;
  };
  const valid: Tree = {};
  for (const [field, value] of Object.entries(body)) {
    if (Array.isArray(value) && !findMistake({ [field]: [] }))
      valid[field] = value.filter((item, index) => isValid(`${field}[${index}]`, { [field]: [item] }));
    else if (isValid(JSON.stringify(field), { [field]: value })) valid[field] = value;
  }
  return { ...valid, files: [valid['files'] ?? [], invalid].flat() };
}

function findMistake(part: Tree): string | undefined {
  try {
    return needsSchema.safeParse(part).error?.issues[0]?.message;
  } catch (error) {
    return explain(error); // an invalid platform
  }
}

export function readText({ body }: Request): string {
  return body ? decodeText(body) : '';
}

/** @throws INVALID_REQUEST */
export function parseJson(req: Request, text: string): unknown {
  if (text !== '' && !req.is('json')) {
    const type = req.get('content-type')?.slice(0, 100) ?? 'missing';
    const hint = "send JSON with curl -H 'Content-Type: application/json', or a file with ?file=NAME";
    throw new LarderError('INVALID_REQUEST', `the Content-Type must be application/json, but is ${type}`, { hint });
  }
  try {
    return JSON.parse(text || '{}');
  } catch (error) {
    const hint = 'in a shell, put the JSON in single quotes, or send it from a file with curl -d @FILE';
    throw new LarderError('INVALID_REQUEST', `the body is not valid JSON: ${(error as Error).message}`, { hint });
  }
}
