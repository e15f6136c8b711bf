import { remember } from '../../common/remember.ts';
import { type ConfigFile, syntaxErrorAt } from '../input.ts';

/** The name under which Terragrunt's argument `generate` is found in a file that also has such blocks. */
export const GENERATE_ARGUMENT = 'generate_argument';

// The converter takes about 1 KB for each token. These limits refuse at once what would exhaust a worker.
const MAX_NATIVE_LENGTH = 2 ** 20;
const MAX_PUNCTUATION = 250_000;
const MAX_JSON_LENGTH = 16 * 2 ** 20;

/**
 * Converts a file in native syntax into the shape of the JSON syntax, and reads one in JSON syntax. The converter
 * may break: then the worker thread ends.
 * @throws SyntaxError, whose line `lineOf` tells
 */
export async function hclToJson({ path, text }: ConfigFile): Promise<unknown> {
  if (/^\uFFFD{2}|^.?\0/s.test(text)) throw new SyntaxError('the file is in UTF-16; save it as UTF-8');
  if (!path.endsWith('.json')) return parseNative(path, text);
  if (text.length > MAX_JSON_LENGTH) throw new SyntaxError('the file is over the limit of 16 MiB; split it');
  if (text.startsWith('\uFEFF')) throw syntaxErrorAt(1, 'the CLIs refuse JSON with a byte order mark; remove it');
  try {
    return parseJson(text);
  } catch (error) {
    const comment = text.split('\n').findIndex((line) => /^\s*(?:\/[/*]|#)/.test(line));
    if (comment >= 0) throw syntaxErrorAt(comment + 1, 'JSON has no comments; use a property named "//"');
    // JSON is also an expression of the native syntax, whose errors have a line.
    if (error instanceof SyntaxError && !findExcess(text)) await parseNative(path, `json = ${text}`);
    throw error;
  }
}

/** Returns the limit of the native syntax that a text is over, if any. */
export function findExcess(text: string): string | undefined {
  if (text.length > MAX_NATIVE_LENGTH) return '1 MiB';
  if (text.replace(/[\p{L}\w\s]+/gu, '').length > MAX_PUNCTUATION) return '250,000 punctuation marks';
}

async function parseNative(path: string, text: string): Promise<unknown> {
  const excess = findExcess(text);
  if (excess) throw new SyntaxError(`the file is over the limit of ${excess}; split it, or read its data with file()`);
  const { parse } = await import('@cdktn/hcl2json');
  try {
    return await parse(path, avoidConverterFaults(path, text));
  } catch (error) {
    // After a stack overflow the converter may give wrong answers, so the thread ends.
    if (error instanceof RangeError) process.exit();
    const [first = ''] = `${error}`.split(`. ${path}:`);
    const [, line, message = ''] = /:(\d+),\d+-[\d,]+: (.*?)\.?\]?$/s.exec(first) ?? [];
    throw line === undefined ? new SyntaxError(first.replace(/^.*: /s, '')) : syntaxErrorAt(Number(line), message);
  }
}

/** Rewrites what the CLIs read and the converter refuses or changes. Lines keep their numbers. */
function avoidConverterFaults(path: string, text: string): string {
  // The converter would join `${"$"}` and a following `{` to the start of an expression, and write `${null}` as a word.
  const apart = text.replace(/(?<!\$)(\$\{[~ ]{0,9})("[^"\n]{0,200}[$%]"|null)(?=[~ ]{0,9}\})/g, '$1($2)');
  if (!path.endsWith('.hcl')) return apart;
  // In Terragrunt's files, it refuses blocks with and without a label side by side, and drops the blocks that have the
  // name of an argument.
  const hasGenerateBlock = /^[ \t]*generate[ \t]+["\w]/m.test(text);
  const labelled = apart.replace(/^([ \t\uFEFF]*include)(?=[ \t]*\{)/gm, '$1 ""');
  return hasGenerateBlock
    ? labelled.replace(/^([ \t\uFEFF]*)generate(?=[ \t]*=)/gm, `$1${GENERATE_ARGUMENT}`)
    : labelled;
}

/** Parses JSON in which a block may occur several times: the value of such a property is an array of all. */
function parseJson(text: string): unknown {
  JSON.parse(text); // throws now, while the position in an error still fits the original text
  let count = 0;
  const unique = text.replace(/("[^"\\]*(?:\\.[^"\\]*)*)"(\s*:)?/g, (string, key, colon) =>
    colon ? `${key}\\n${count++}":` : string,
  );
  return JSON.parse(unique, (_key, value) => {
    if (typeof value !== 'object' || value === null || Array.isArray(value)) return value;
    const properties = new Map<string, unknown[]>();
    for (const [key, inner] of Object.entries(value)) {
      const name = key.slice(0, key.lastIndexOf('\n'));
      remember(properties, name, () => []).push(inner);
    }
    return Object.fromEntries(
      Array.from(properties, ([name, values]) => [name, values.length > 1 ? values.flat() : values[0]]),
    );
  });
}
