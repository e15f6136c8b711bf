/**
 * Parses one file. This runs in a worker thread, because it may take seconds. Only what can matter to `init` is sent
 * back.
 */

import { kindOf } from '../file-kinds.ts';
import { type ConfigFile, syntaxErrorAt } from '../input.ts';
import { type Block, type Body, blocksIn, blocksOf } from './blocks.ts';
import { hclToJson } from './to-json.ts';

export interface ParsedFile {
  /** The blocks of a module's file or of a test. A block of an override file changes the block with the same key. */
  readonly blocks: ReadonlyMap<string, Block>;
  /** The whole content of any other file, in the shape of the JSON syntax. */
  readonly body: Body;
}

/** @throws SyntaxError, whose line `lineOf` tells */
export async function parseFile(file: ConfigFile): Promise<ParsedFile> {
  const json = await hclToJson(file);
  const bodies = Array.from(blocksIn(json, 0), ([body]) => body);
  if (bodies.length === 0 && !Array.isArray(json)) throw syntaxErrorAt(1, 'the file must hold a JSON object');
  const kind = kindOf(file.path);
  if (kind !== 'module' && kind !== 'test') return { blocks: new Map(), body: Object.assign({}, ...bodies) };
  return { blocks: new Map(bodies.flatMap((body) => [...blocksOf(file.path, body)])), body: {} };
}
