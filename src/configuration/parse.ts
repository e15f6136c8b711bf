/** What runs in a worker thread, because it may take seconds. Only what can matter to `init` is sent back. */
import type { TFExpressionSyntaxTree } from '@cdktn/hcl2json';
import { type Block, type Body, blocksIn, blocksOf } from './blocks.ts';
import type { ConfigFile } from './configuration.ts';
import { kindOf } from './file-kinds.ts';
import { findExcess, hclToJson } from './to-json.ts';

export interface ParsedFile {
  /** Of a module's file or a test. Those of override files change the block with the same key. */
  readonly blocks: ReadonlyMap<string, Block>;
  /** Of other files: everything, in the shape of the JSON syntax. */
  readonly body: Body;
}

export type Expression = TFExpressionSyntaxTree.ExpressionType;

/** @throws SyntaxError with a message like `LINE: what is wrong` */
export async function parseFile(file: ConfigFile): Promise<ParsedFile> {
  const json = await hclToJson(file);
  const bodies = Array.from(blocksIn(json, 0), ([body]) => body);
  if (bodies.length === 0 && !Array.isArray(json)) throw new SyntaxError('1: the file must hold a JSON object');
  const kind = kindOf(file.path);
  if (kind !== 'module' && kind !== 'test') return { blocks: new Map(), body: Object.assign({}, ...bodies) };
  return { blocks: new Map(bodies.flatMap((body) => [...blocksOf(file.path, body)])), body: {} };
}

/** Parses a string of the JSON syntax into its literal parts and expressions. Returns undefined when it is no template. */
export async function parseTemplate(text: string): Promise<Expression[] | undefined> {
  if (findExcess(text)) return undefined;
  const { getExpressionAst } = await import('@cdktn/hcl2json');
  // In a heredoc, quotes and backslashes need no escapes. The `0` separates the text from the last line break.
  const template = await getExpressionAst('template', `<<END_OF_TEMPLATE\n${text}\${0}\nEND_OF_TEMPLATE\n`).catch(
    (error) => (error instanceof RangeError ? process.exit() : undefined), // later answers may be wrong
  );
  return template?.children.slice(0, -2);
}
