/** Turns templates into trees that `Scope` evaluates. Runs in a worker thread. */
import type { TFExpressionSyntaxTree } from '@cdktn/hcl2json';
import { findExcess, hclToJson } from '../syntax/to-json.ts';

export type Expression =
  | { readonly type: 'literal'; readonly value: string | number | boolean | null }
  /** The operands of an object are its keys and values in turn. */
  | { readonly type: 'template' | 'tuple' | 'object' | 'index' | 'conditional'; readonly operands: Expression[] }
  | { readonly type: 'operator' | 'function'; readonly name: string; readonly operands: Expression[] }
  /** The operands are the collection, the value and perhaps a condition. `%{for}` joins the values to a text. */
  | {
      readonly type: 'for';
      readonly names: [key: string, value: string];
      readonly isText: boolean;
      readonly operands: Expression[];
    }
  /** Without a source, the first key is a name such as `local`. */
  | { readonly type: 'traversal'; readonly source?: Expression; readonly keys: string[] }
  | { readonly type: 'unsupported'; readonly what: string };

type Node = TFExpressionSyntaxTree.ExpressionType;

const END = 'END_OF_TEMPLATE';
const ESCAPES: Record<string, string> = { n: '\n', r: '\r', t: '\t' };

/** Parses a string of the JSON syntax into its literal parts and expressions. Returns undefined when it is no template. */
export async function parseTemplate(text: string): Promise<Expression[] | undefined> {
  if (findExcess(text) || text.includes(END)) return undefined;
  const { getExpressionAst } = await import('@cdktn/hcl2json');
  // In a heredoc, quotes and backslashes need no escapes. The `.${0}` behind the text separates it from the heredoc's
  // last line break, and is removed again below.
  const heredoc = `<<${END}\n${text}.\${0}\n${END}\n`;
  const template = await getExpressionAst('template', heredoc).catch(
    // After a stack overflow the parser may give wrong answers, so the thread ends.
    (error) => (error instanceof RangeError ? process.exit() : undefined),
  );
  if (!template) return undefined;
  const parts = await new Converter(Buffer.from(heredoc)).convertAll(template.children.slice(0, -2), false);
  const last = parts.pop();
  if (last?.type !== 'literal') return undefined;
  return last.value === '.' ? parts : [...parts, { type: 'literal', value: `${last.value}`.slice(0, -1) }];
}

/** Converts the parser's nodes, in which literals are source code. */
class Converter {
  constructor(private readonly source: Buffer) {}

  /** @param isQuoted whether the nodes are between quotes, where a backslash begins an escape */
  async convertAll(nodes: readonly Node[], isQuoted: boolean): Promise<Expression[]> {
    const expressions: Expression[] = [];
    for (const node of nodes) expressions.push(await this.convert(node, isQuoted));
    return expressions;
  }

  private async convert(node: Node, isQuoted: boolean): Promise<Expression> {
    const { type, meta, children } = node;
    const operands = (): Promise<Expression[]> => this.convertAll(children, isQuoted);
    switch (type) {
      case 'literalValue':
        return meta.type === 'string' ? this.convertText(node, isQuoted) : convertWord(meta.value);
      case 'template':
        return this.convertTemplate(meta.value, children);
      case 'tuple':
      case 'index':
        return { type, operands: await operands() };
      case 'conditional': {
        if (!meta.value.startsWith('%{')) return { type, operands: await operands() };
        // The branches of `%{if}` are parts of the text around them.
        const converted = await this.convertAll(children.slice(0, 1), isQuoted);
        for (const branch of children.slice(1))
          converted.push({ type: 'template', operands: await this.convertAll(branch.children, isQuoted) });
        return { type, operands: converted };
      }
      case 'for': {
        if (meta.keyExpression) return unsupported('a for expression that makes an object');
        const [names, isText] = [[meta.keyVar, meta.valVar] as [string, string], meta.value.startsWith('%{')];
        if (!isText) return { type, names, isText, operands: await operands() };
        const body = await this.convertAll(children[1]?.children ?? [], isQuoted);
        const collection = await this.convertAll(children.slice(0, 1), isQuoted);
        return { type, names, isText, operands: [...collection, { type: 'template', operands: body }] };
      }
      case 'object':
        return { type, operands: await this.convertMembers(children, isQuoted) };
      case 'scopeTraversal':
      case 'relativeTraversal': {
        const keys = meta.traversal.map(({ segment }) => segment?.replace(/^"(.*)"$/s, '$1'));
        const steps = meta.value.slice(type === 'relativeTraversal' ? meta.sourceExpression.length : 0);
        // The parser loses keys that are no texts or small whole numbers.
        if (keys.includes(undefined as never) || /\[(?!\s*(?:"|\d{1,9}\s*\]))/.test(steps))
          return unsupported('this index');
        const [source] = await operands();
        return { type: 'traversal', keys, ...(source && { source }) };
      }
      case 'unaryOp':
      case 'binaryOp':
        return { type: 'operator', name: meta.operator, operands: await operands() };
      case 'function':
        if (meta.expandedFinalArgument) return unsupported(`${meta.name}() with ...`);
        return { type, name: meta.name, operands: await operands() };
      default: {
        const [inner, ...others] = children;
        const isWrapper = /^template(?:Wrap|Join)$/.test(type) || (!type && others.length === 0); // parentheses
        if (isWrapper && inner) return this.convert(inner, isQuoted);
        return unsupported(type === 'splat' ? 'a splat expression' : 'this expression');
      }
    }
  }

  private convertText(node: Node, isQuoted: boolean): Expression {
    const { start, end } = node.range;
    const written = this.textOf(node);
    const isAfterMarker = this.source.toString('latin1', Math.max(0, start.byte - 2), start.byte) === '~}';
    const isBeforeMarker = /^[$%]\{~/.test(this.source.toString('latin1', end.byte, end.byte + 3));
    if (isAfterMarker || isBeforeMarker) return unsupported('this text beside a ~');
    const decode = (all: string, letter?: string, short?: string, long?: string): string => {
      if (!all.startsWith('\\')) return all.slice(1);
      if (!isQuoted) return all;
      return letter ? (ESCAPES[letter] ?? letter) : String.fromCodePoint(Number.parseInt(`${short ?? long}`, 16));
    };
    return { type: 'literal', value: written.replace(/\$\$\{|%%\{|\\(?:([nrt"\\])|u(\w{4})|U(\w{8}))/g, decode) };
  }

  /** Converts a quoted text or a heredoc. */
  private async convertTemplate(written: string, parts: readonly Node[]): Promise<Expression> {
    if (!written.startsWith('<<-') && !/\{~|~\}/.test(written))
      return { type: 'template', operands: await this.convertAll(parts, written.startsWith('"')) };
    // Only the converter of files knows which white space is removed.
    const converted = await hclToJson({ path: 'template', text: `text = ${written}\n` }).catch(() => ({}));
    const { text } = converted as { text?: unknown };
    const operands = typeof text === 'string' ? await parseTemplate(text) : undefined;
    return operands ? { type: 'template', operands } : unsupported('this template');
  }

  /** A key is wrapped in a node without a type. One that is a bare name has no child. */
  private async convertMembers(nodes: readonly Node[], isQuoted: boolean): Promise<Expression[]> {
    const expressions: Expression[] = [];
    for (const [index, node] of nodes.entries()) {
      const inner = index % 2 === 0 ? node.children[0] : node;
      expressions.push(inner ? await this.convert(inner, isQuoted) : { type: 'literal', value: this.textOf(node) });
    }
    return expressions;
  }

  /** Only for literals and names. The range of other nodes is that of their first token. */
  private textOf({ range }: Node): string {
    return this.source.toString('utf8', range.start.byte, range.end.byte);
  }
}

/** Converts a number, `true`, `false` or `null`. */
function convertWord(written: string): Expression {
  if (!/^\d/.test(written)) return { type: 'literal', value: JSON.parse(written) };
  const isExact = written.length <= 15 && !/e[+-]?\d{3}/i.test(written);
  return isExact ? { type: 'literal', value: Number(written) } : unsupported('a number with so many digits');
}

function unsupported(what: string): Expression {
  return { type: 'unsupported', what };
}
