import { isBody } from '../syntax/blocks.ts';
import type { Parser } from '../syntax/parser.ts';
import type { Expression } from './expression.ts';
import { isTemplate, Scope } from './scope.ts';
import { cannotEvaluate, force, isTrue, knownText, lazy, loosen, mapMembers, numberOf, textOf } from './values.ts';

/** Returns a variable's value as its `type` converts it. @throws INVALID_REQUEST */
export async function applyType(value: unknown, written: unknown, parser: Parser): Promise<unknown> {
  if (written === undefined) return value;
  const [type] = (await parser.parseTemplate(isTemplate(written) ? written : `\${${written}}`)) ?? [];
  return nameOf(type) === 'any' ? value : convert(value, type, new Scope(parser));
}

/** @param scope evaluates the defaults of optional attributes */
async function convert(given: unknown, type: Expression | undefined, scope: Scope): Promise<unknown> {
  const value = await force(given);
  if (value === null) return null;
  const name = nameOf(type);
  const [inner] = type?.type === 'function' ? type.operands : [];
  if (name === 'any') return loosen(value);
  if (name === 'string') return textOf(value);
  if (name === 'number') return numberOf(value);
  if (name === 'bool') return isTrue(value);
  if ((name === 'list' && Array.isArray(value)) || (name === 'map' && isBody(value)))
    return mapMembers(value, (member) => (inner ? convert(member, inner, scope) : loosen(member)));
  if (name !== 'object' || inner?.type !== 'object' || !isBody(value))
    throw cannotEvaluate(`this value of a variable of the type ${name}`);

  const attributes: [string, unknown][] = [];
  for (const [index, key] of inner.operands.entries()) {
    if (index % 2 === 1) continue;
    const attribute = await knownText(scope.defer(key));
    const member = Object.hasOwn(value, attribute) ? value[attribute] : undefined;
    attributes.push([attribute, lazy(() => convertAttribute(member, inner.operands[index + 1], scope))]);
  }
  return Object.fromEntries(attributes);
}

async function convertAttribute(given: unknown, type: Expression | undefined, scope: Scope): Promise<unknown> {
  if (type?.type === 'function' && type.name === 'optional') {
    const [inner, fallback] = type.operands;
    return convert((await force(given)) ?? (fallback ? scope.defer(fallback) : null), inner, scope);
  }
  if (given === undefined) throw cannotEvaluate('a variable without a required attribute');
  return convert(given, type, scope);
}

function nameOf(type: Expression | undefined): string | undefined {
  if (type?.type === 'traversal') return type.keys[0];
  return type?.type === 'function' ? type.name : undefined;
}
