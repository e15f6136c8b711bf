import {
  type Document,
  isMap,
  isNode,
  isScalar,
  isSeq,
  LineCounter,
  parseDocument,
  Scalar,
  visit,
  type YAMLError,
} from 'yaml';
import type { ConfigFile, Problem } from '../input.ts';

export type Tree = Record<string, unknown>;

export function isTree(value: unknown): value is Tree {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}

/** A YAML or JSON file that knows the line of each value. */
export class YamlFile {
  /** A key without a value has `undefined`, so that it differs from a written `null`. */
  readonly value: unknown;
  /** If there is any problem, `value` is undefined. */
  readonly problems: Problem[] = [];
  private readonly lines = new LineCounter();
  private readonly document: Document;

  /**
   * @param schema with `failsafe`, every scalar is text: the version 1.10 does not become the number 1.1
   * @param hasVariables reads `${NAME}` as text everywhere. Plain YAML refuses it in `{ token: ${NAME} }`.
   */
  constructor({ path: file, text }: ConfigFile, schema: 'core' | 'failsafe' = 'core', { hasVariables = false } = {}) {
    const report = (offset: number, message: string): void => {
      this.problems.push({ file, line: this.lines.linePos(offset).line, message });
    };
    const options = { lineCounter: this.lines, prettyErrors: false, merge: true, schema, logLevel: 'error' as const };
    const source = text.replace(/\r\n?/g, '\n');
    this.document = parseDocument(hasVariables ? hideBraces(source) : source, options);

    const pastedSpace = /^[ -]*(?:[\w.:]+:|[\w.]+(?=\u00A0+:))?\u00A0/m.exec(source);
    if (pastedSpace) report(pastedSpace.index, 'this line has a no-break space; replace it with a plain one');
    const [error] = [...this.document.errors, ...this.document.warnings]; // later errors mostly follow from the first
    const unclosed = error && findUnclosed(this.document, source);
    if (unclosed) report(unclosed.offset, unclosed.message);
    else if (error && !pastedSpace) report(error.pos[0], describeError(error, source));
    visit(this.document, {
      Alias: (_, node) => {
        if (!error && !node.resolve(this.document)) report(node.range?.[0] ?? 0, NEEDS_QUOTES);
      },
      Scalar: (_, node) => {
        if (hasVariables && typeof node.value === 'string') node.value = restoreBraces(node.value);
      },
      Pair: (_, pair) => {
        const { value } = pair;
        const isBare = value === null || (isScalar(value) && value.type === 'PLAIN' && value.source === '');
        if (isBare) pair.value = new Scalar(undefined);
      },
    });
    try {
      if (this.problems.length === 0) this.value = this.document.toJS();
    } catch (cause) {
      report(0, (cause as Error).message); // such as aliases that expand without end
    }
  }

  /** Returns the line of a key or an item, or of the nearest one above it that the file has. */
  findLine(path: readonly PropertyKey[]): number | undefined {
    if (path.length === 0) return undefined;
    const parent = this.document.getIn(path.slice(0, -1), true);
    const name = String(path.at(-1));
    let node: unknown;
    if (isMap(parent)) node = parent.items.find(({ key }) => String(key) === name)?.key;
    if (isSeq(parent)) node = parent.items[Number(name)];
    return isNode(node) && node.range ? this.lines.linePos(node.range[0]).line : this.findLine(path.slice(0, -1));
  }
}

/** Replaces the braces of each `${NAME}` with two private-use characters, which mean nothing to the parser. */
function hideBraces(source: string): string {
  return source.replace(/\$\{([^{}\n]*)\}/g, '$$\uE000$1\uE001');
}

function restoreBraces(text: string): string {
  return text.replace(/\$\uE000([^\uE001]*)\uE001/g, '$${$1}');
}

const BAD_INDENTATION =
  'check this line and the one above: keys of one section need the same indentation, and each key ends with a colon and a space';
const NEEDS_QUOTES = 'this value begins with a character that has a meaning in YAML; put it in quotes';

/** Clearer messages for the parser's errors, by its error code. */
const MESSAGES: Record<string, string> = {
  BAD_ALIAS: NEEDS_QUOTES,
  BAD_SCALAR_START: NEEDS_QUOTES,
  TAG_RESOLVE_FAILED: NEEDS_QUOTES,
  BAD_DQ_ESCAPE: 'a backslash has a meaning inside double quotes; use single quotes',
  BLOCK_AS_IMPLICIT_KEY:
    'a key cannot have both a value and keys under it; check the indentation of the next line, or put a value that contains ": " in quotes',
  MULTILINE_IMPLICIT_KEY: BAD_INDENTATION,
  TAB_AS_INDENT: 'this line is indented with a tab; use spaces',
  DUPLICATE_KEY: 'this key occurs twice; keep one',
  MULTIPLE_DOCS: 'a second document begins here; remove the ---',
};

const CLOSERS: Record<string, string> = { '"': '"', "'": "'", '[': ']', '{': '}' };

/** Finds the innermost quote or bracket that is never closed. The parser reports it only where it gives up, lines later. */
function findUnclosed(document: Document, source: string): { offset: number; message: string } | undefined {
  if (!/^Missing closing|^Flow .* end with/.test(document.errors[0]?.message ?? '')) return undefined;
  let found: ReturnType<typeof findUnclosed>;
  visit(document, {
    Value: (_, node) => {
      const [offset = 0, end = 0] = node.range ?? [];
      const text = source.slice(offset, end).trimEnd();
      const [opener = ''] = text;
      const closer = CLOSERS[opener];
      const isDelimited = isScalar(node) || node.flow;
      if (closer && isDelimited && !text.endsWith(closer))
        found = { offset, message: `the ${opener} in this line is not closed; add ${closer}` };
    },
  });
  return found;
}

function describeError({ code, message, pos: [offset] }: YAMLError, source: string): string {
  if (source.startsWith('```', offset)) return 'this line is the fence of a Markdown code block; remove it';
  // YAML reads the `{name}` of `{name}/v{version}` as a map, and then does not expect the rest.
  if (code === 'UNEXPECTED_TOKEN' && /^\}[\w/.{-]/.test(source.slice(offset - 1, offset + 1))) return NEEDS_QUOTES;
  if (/same column|Implicit map keys|block sequence as an implicit/.test(message)) return BAD_INDENTATION;
  // The rest of the message quotes a value, which may be a secret.
  return MESSAGES[code] ?? message.replace(/: .*/s, '');
}
