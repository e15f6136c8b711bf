import { LarderError } from '../errors.ts';
import { type Body, isBody } from './blocks.ts';
import { FUNCTIONS, type Functions } from './functions.ts';
import type { Expression } from './parse.ts';
import type { Parser } from './parser.ts';
import {
  cannotEvaluate,
  force,
  isTrue,
  joinTexts,
  known,
  knownText,
  lazy,
  memberOf,
  textOf,
  UNKNOWN,
} from './values.ts';

/** Evaluates expressions as far as files alone decide them. Everything else fails with INVALID_REQUEST. */
export class Scope {
  /** @param names what expressions can refer to, such as `local` */
  constructor(
    private readonly parser: Parser,
    private readonly names: Body = {},
    private readonly functions: Functions = FUNCTIONS,
  ) {}

  /** Returns the lazy value of an argument in the shape of the JSON syntax, whose strings are templates. */
  value(json: unknown): unknown {
    if (isTemplate(json)) return lazy(async () => this.combine(await this.parse(json)));
    if (Array.isArray(json)) return lazy(async () => json.map((item) => this.value(item)));
    if (!isBody(json)) return json;
    return lazy(async () => {
      const members: [string, unknown][] = [];
      for (const [key, item] of Object.entries(json))
        members.push([await knownText(this.value(key)), this.value(item)]);
      return Object.fromEntries(members);
    });
  }

  /** Evaluates a template. Where a part of it cannot be evaluated, the text has `UNKNOWN`. */
  async render(json: unknown): Promise<string> {
    const parts = isTemplate(json) ? await this.parse(json) : [];
    if (parts.length <= 1) return textOf(this.value(json));
    const orUnknown = (error: unknown): string => {
      if (error instanceof LarderError) return UNKNOWN;
      throw error;
    };
    return joinTexts(parts.map((part) => () => force(this.defer(part)).catch(orUnknown)));
  }

  private async parse(template: string): Promise<Expression[]> {
    const parts = await this.parser.parseTemplate(template);
    if (!parts) throw cannotEvaluate('this template');
    return parts;
  }

  /** Returns the value of a template. One that is a single expression keeps its type. */
  private async combine(parts: readonly Expression[]): Promise<unknown> {
    const values = parts.map((part) => this.defer(part));
    return values.length === 1 ? force(values[0]) : joinTexts(values);
  }

  private defer(expression: Expression): unknown {
    return lazy(async () => {
      const value = await force(await this.evaluate(expression));
      await this.parser.spend(sizeOf(value));
      return value;
    });
  }

  private async evaluate({ type, meta, children }: Expression): Promise<unknown> {
    const operands = children.map((child) => this.defer(child));
    const [first, second, third] = operands;
    switch (type) {
      case 'literalValue':
        return meta.type === 'string' ? unescapeTemplate(meta.value) : JSON.parse(meta.value);
      case 'template':
        return joinTexts(operands);
      case 'templateWrap':
        return first;
      case 'tuple':
        return operands;
      case 'object':
        return this.value(Object.fromEntries(Object.entries(meta.items).map(toJsonSyntax)));
      case 'scopeTraversal':
        if (!Object.hasOwn(this.names, meta.traversal[0]?.segment ?? '')) throw cannotEvaluate(meta.fullAccessor);
        return traverse(this.names, meta.traversal);
      case 'relativeTraversal':
        return traverse(first, meta.traversal);
      case 'index':
        return memberOf(first, await knownText(second));
      case 'conditional':
        return (await isTrue(first)) ? second : third;
      case 'unaryOp':
      case 'binaryOp':
        return operate(meta.operator, first, second);
      case 'function':
        if (!Object.hasOwn(this.functions, meta.name) || meta.expandedFinalArgument)
          throw cannotEvaluate(`${meta.name}()`);
        return this.functions[meta.name]?.(...operands);
      default:
        if (!type && operands.length === 1) return first; // parentheses
        throw cannotEvaluate(`a ${type === 'splat' ? type : 'for'} expression`);
    }
  }
}

function isTemplate(json: unknown): json is string {
  return typeof json === 'string' && /[$%]\{/.test(json);
}

/** Estimates the bytes of a value without its members. */
function sizeOf(value: unknown): number {
  return typeof value === 'string' ? 50 + value.length : 50 * (1 + Object.keys(value ?? {}).length);
}

/** Resolves `$${`, which the parser leaves as it is. */
function unescapeTemplate(text: string): string {
  return text.replace(/\$(?=\$\{)/g, '');
}

/** Converts a member of an object, which the parser gives as source code. */
function toJsonSyntax([key, value]: [string, string]): [string, string] {
  return [/^[\w-]+$/.test(key) ? key : `\${${key}}`, `\${${value}\n}`];
}

async function traverse(start: unknown, steps: readonly { segment: string }[]): Promise<unknown> {
  let value = start;
  for (const { segment } of steps) value = await memberOf(value, segment.replace(/^"(.*)"$/s, '$1'));
  return value;
}

async function operate(operator: string, left: unknown, right: unknown): Promise<boolean> {
  if (operator === 'logicalNot') return !(await isTrue(left));
  if (operator === 'logicalAnd') return (await isTrue(left)) && isTrue(right);
  if (operator === 'logicalOr') return (await isTrue(left)) || isTrue(right);
  if (operator !== 'equal' && operator !== 'notEqual') throw cannotEvaluate(`the operator "${operator}"`);
  const [a, b] = [await known(left), await known(right)];
  // A variable's type may have converted its value, and collections are not compared.
  if (a !== null && b !== null && (typeof a !== typeof b || typeof a === 'object'))
    throw cannotEvaluate('a comparison');
  return (a === b) === (operator === 'equal');
}
