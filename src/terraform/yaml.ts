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
import type { ConfigFile, Problem } from './input.ts';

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

  /** @param schema with `failsafe`, every scalar is text: the version 1.10 does not become the number 1.1 */
  constructor({ path: file, text }: ConfigFile, schema: 'core' | 'failsafe' = 'core') {
    const report = (offset: number, message: string): void => {
      this.problems.push({ file, line: this.lines.linePos(offset).line, message });
    };
    const options = { lineCounter: this.lines, prettyErrors: false, merge: true, schema };
    const source = text.replace(/\r\n?/g, '\n');
    this.document = parseDocument(source, options);

    const pastedSpace = /^[ -]*(?:[\w.:]+:)?\u00A0/m.exec(source);
    if (pastedSpace) report(pastedSpace.index, 'this line has a no-break space; replace it with a plain one');
    const [error] = [...this.document.errors, ...this.document.warnings]; // later errors mostly follow from the first
    if (error) report(error.pos[0], describeError(error, source));
    visit(this.document, {
      Alias: (_, node) => {
        if (!error && !node.resolve(this.document)) report(node.range?.[0] ?? 0, NEEDS_QUOTES);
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

const NEEDS_QUOTES = 'this value begins with a character that has a meaning in YAML; put it in quotes';

/** Clearer messages for the parser's errors, by its error code. */
const MESSAGES: Record<string, string> = {
  BAD_ALIAS: NEEDS_QUOTES,
  BAD_SCALAR_START: NEEDS_QUOTES,
  TAG_RESOLVE_FAILED: NEEDS_QUOTES,
  DUPLICATE_KEY: 'this key occurs twice; keep one',
  MULTIPLE_DOCS: 'a second document begins here; remove the ---',
};

function describeError({ code, message, pos: [offset] }: YAMLError, source: string): string {
  // YAML reads the `{name}` of `{name}/v{version}` as a map, and then does not expect the rest.
  if (code === 'UNEXPECTED_TOKEN' && /^\}[\w/.{-]/.test(source.slice(offset - 1, offset + 1))) return NEEDS_QUOTES;
  // The rest of the message quotes a value, which may be a secret.
  return MESSAGES[code] ?? message.replace(/: .*/s, '');
}
