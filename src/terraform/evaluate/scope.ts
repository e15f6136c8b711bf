import { hasCode, LarderError } from '../../common/errors.ts';
import { type Body, isBody } from '../syntax/blocks.ts';
import type { Parser } from '../syntax/parser.ts';
import type { Expression } from './expression.ts';
import { FUNCTIONS, type Functions } from './functions.ts';
import {
  blame,
  cannotEvaluate,
  force,
  isTrue,
  joinTexts,
  known,
  knownText,
  lazy,
  listOf,
  memberOf,
  peek,
  textOf,
  unify,
  unknownBecause,
} from './values.ts';

/** Each iteration of a for expression counts as this many bytes, so that nested loops soon reach the request's limit. */
const SCOPE_BYTES = 2_000;

/**
 * Evaluates expressions as far as files alone decide them. A result is what the CLIs compute; everything else fails
 * with INVALID_REQUEST.
 */
export class Scope {
  /**
   * @param names what expressions can refer to, such as `local`
   * @param file the path that errors of its expressions are blamed on
   */
  constructor(
    private readonly parser: Parser,
    private readonly names: Body = {},
    private readonly functions: Functions = FUNCTIONS,
    private readonly file?: string,
  ) {}

  /** Returns the lazy value of an argument in the shape of the JSON syntax, whose strings are templates. */
  value(json: unknown): unknown {
    if (isTemplate(json)) return lazy(() => this.evaluateTemplate(json));
    if (Array.isArray(json)) return lazy(async () => json.map((item) => this.value(item)));
    if (!isBody(json)) return json;
    return lazy(async () => {
      const members = new Map<string, unknown>();
      for (const [written, item] of Object.entries(json)) {
        const key = await knownText(this.value(written));
        // The CLIs take the later of two equal keys, but the parser has sorted the keys, so their order is lost.
        if (members.has(key)) throw cannotEvaluate('an object that has a key twice');
        members.set(key, this.value(item));
      }
      return Object.fromEntries(members);
    });
  }

  /** Evaluates a template. Where a part of it cannot be evaluated, the text has `UNKNOWN`. */
  async render(json: unknown): Promise<string> {
    const operands = isTemplate(json) ? await this.parse(json) : [];
    if (operands.length <= 1 && operands[0]?.type !== 'for') return textOf(this.value(json));
    return this.renderPart({ type: 'template', operands });
  }

  /**
   * Returns the lazy value of an expression.
   * @param isTried whether it is in `try()`, where the failure of an unused part changes the result
   */
  defer(expression: Expression, isTried = false): unknown {
    return lazy(async () => {
      const value = await force(await this.evaluate(expression, isTried));
      await this.parser.spend(sizeOf(value));
      return value;
    });
  }

  /** Goes into `%{if}` and `%{for}`, so that an unknown argument there does not hide the block around it. */
  private async renderPart(part: Expression): Promise<string> {
    const [first, second, third] = 'operands' in part ? part.operands : [];
    try {
      if (part.type === 'template') return await joinTexts(part.operands.map((each) => () => this.renderPart(each)));
      if (part.type === 'conditional' && first && second && third?.type === 'template')
        return await this.renderPart((await isTrue(this.defer(first))) ? second : third);
      if (part.type === 'for' && part.isText && second)
        return await joinTexts((await this.iterate(part)).map((scope) => () => scope.renderPart(second)));
      return await textOf(this.defer(part));
    } catch (error) {
      if (!(error instanceof LarderError)) throw error;
      return unknownBecause(error);
    }
  }

  /** Returns a scope for each item that a for expression keeps. */
  private async iterate({
    names,
    operands: [collection, , condition],
  }: Expression & { type: 'for' }): Promise<Scope[]> {
    const items = collection && (await known(this.defer(collection)));
    const entries = isBody(items)
      ? Object.entries(items).sort(([a], [b]) => Buffer.compare(Buffer.from(a), Buffer.from(b)))
      : (await listOf(items)).entries();
    const scopes: Scope[] = [];
    for (const [key, value] of entries) {
      await this.parser.spend(SCOPE_BYTES);
      const withItem = { ...this.names, [names[0]]: key, [names[1]]: value };
      const scope = new Scope(this.parser, withItem, this.functions, this.file);
      if (!condition || (await isTrue(scope.defer(condition)))) scopes.push(scope);
    }
    return scopes;
  }

  private async parse(template: string): Promise<Expression[]> {
    const parts = await this.parser.parseTemplate(template);
    if (!parts) throw cannotEvaluate('this template');
    return parts;
  }

  /** A template that is a single expression keeps its type. */
  private async evaluateTemplate(template: string): Promise<unknown> {
    try {
      const values = (await this.parse(template)).map((part) => this.defer(part));
      return await (values.length === 1 ? force(values[0]) : joinTexts(values));
    } catch (error) {
      // A `try()` that refers to this argument does not catch its errors.
      throw blame(hasCode(error, 'NOT_FOUND') ? new LarderError('INVALID_REQUEST', error.message) : error, this.file);
    }
  }

  private async evaluate(expression: Expression, isTried: boolean): Promise<unknown> {
    if (expression.type === 'literal') return expression.value;
    if (expression.type === 'unsupported') throw cannotEvaluate(expression.what);
    if (expression.type === 'traversal') return this.traverse(expression, isTried);
    if (expression.type === 'for') {
      const [, value] = expression.operands;
      if (isTried || !value) throw cannotEvaluate('a for expression within try()');
      const values = (await this.iterate(expression)).map((scope) => scope.defer(value));
      return expression.isText ? joinTexts(values) : values;
    }
    const name = 'name' in expression ? expression.name : '';
    const operands = expression.operands.map((operand) => this.defer(operand, isTried || name === 'try'));
    if (isTried && name !== 'try') await requireAll(expression.type, name, operands);
    const [first, second, third] = operands;
    switch (expression.type) {
      case 'template':
        return joinTexts(operands);
      case 'tuple':
        return operands;
      case 'object':
        return toObject(operands);
      case 'index':
        return memberOf(first, await knownText(second));
      case 'conditional':
        return (await isTrue(first)) ? unify(second, [third]) : unify(third, [second]);
      case 'operator':
        return operate(name, first, second);
      case 'function':
        if (!Object.hasOwn(this.functions, name)) throw cannotEvaluate(`${name}()`);
        return this.functions[name]?.(...operands);
    }
  }

  private async traverse({ source, keys }: Expression & { type: 'traversal' }, isTried: boolean): Promise<unknown> {
    if (!source && !Object.hasOwn(this.names, keys[0] ?? '')) throw cannotEvaluate(await knownText(keys.join('.')));
    let value = source ? this.defer(source, isTried) : this.names;
    for (const key of keys) value = await memberOf(value, key);
    return value;
  }
}

export function isTemplate(json: unknown): json is string {
  return typeof json === 'string' && /[$%]\{/.test(json);
}

/** Estimates the bytes of a value without its members. */
function sizeOf(value: unknown): number {
  return typeof value === 'string' ? 50 + value.length : 50 * (1 + Object.keys(value ?? {}).length);
}

/** Computes all operands, as the CLIs do. @throws NOT_FOUND only where the CLIs are sure to fail, too */
async function requireAll(type: string, name: string, operands: readonly unknown[]): Promise<void> {
  const maySkip = type === 'conditional' || name === 'logicalAnd' || name === 'logicalOr';
  const values: unknown[] = [];
  for (const operand of operands) values.push(maySkip ? await peek(operand) : await known(operand));
  // Whether a common type can be found is only known for texts, and for values of one simple type.
  const choices = type === 'conditional' ? values.slice(1) : name === 'coalesce' ? values : [];
  const hasNull = choices.includes(null);
  const mayConflict = choices.some(
    (value) => value !== null && typeof value !== 'string' && (hasNull || typeof value === 'object'),
  );
  if (values.includes(undefined) || mayConflict) throw cannotEvaluate('this choice within try()');
}

/** @param operands keys and values in turn */
async function toObject(operands: readonly unknown[]): Promise<Body> {
  const members: [string, unknown][] = [];
  for (let index = 0; index < operands.length; index += 2)
    members.push([await knownText(operands[index]), operands[index + 1]]);
  return Object.fromEntries(members);
}

async function operate(operator: string, left: unknown, right: unknown): Promise<boolean> {
  if (operator === 'logicalNot') return !(await isTrue(left));
  if (operator === 'equal' || operator === 'notEqual') return (await isEqual(left, right)) === (operator === 'equal');
  if (operator !== 'logicalAnd' && operator !== 'logicalOr') throw cannotEvaluate(`the operator "${operator}"`);
  const isLeftTrue = await isTrue(left);
  if (isLeftTrue === (operator === 'logicalAnd')) return isTrue(right);
  // The right operand decides nothing here, but the CLIs require a bool.
  if ((await peek(right)) !== undefined) await isTrue(right);
  return isLeftTrue;
}

async function isEqual(left: unknown, right: unknown): Promise<boolean> {
  const [a, b] = [await known(left), await known(right)];
  if (a === null || b === null) return a === b;
  if (typeof a === 'object' || typeof b === 'object') throw cannotEvaluate('a comparison of collections');
  if ((await textOf(a)) !== (await textOf(b))) return false;
  if (typeof a === 'symbol' || typeof b === 'symbol') throw cannotEvaluate('a comparison of values of unknown types');
  return typeof a === typeof b;
}
