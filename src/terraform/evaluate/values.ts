/**
 * A value is JSON in which any part may be lazy: a function that computes it. So a `source` is known even when other
 * locals of its file need the environment or a cloud. A symbol is a number or a bool that the CLIs may have converted
 * to a text; its description is that text.
 */
import { explain, LarderError } from '../../common/errors.ts';
import { type Body, isBody } from '../syntax/blocks.ts';

type Lazy = () => Promise<unknown>;

/** Stands in a text for a part that is not known. It is valid both inside and outside of quotes. */
export const UNKNOWN = '__unknown__';

const REASON = new RegExp(`(?<=${UNKNOWN})[0-9a-f]+_`, 'g');
const MAX_TEXT_LENGTH = 2 ** 20;
const MAX_ARGUMENT_LENGTH = 2_000;
const PLAIN_NUMBER = /^-?(?=.{1,15}$)\d+(?:\.\d+)?$/;

/** Returns a value that is computed at its first use. Uses must not overlap. */
export function lazy(compute: Lazy): Lazy {
  let result: Promise<unknown> | undefined;
  let isComputing = false;
  return async () => {
    if (isComputing) throw cannotEvaluate('a value that refers to itself');
    isComputing = true;
    result ??= compute();
    return result.finally(() => {
      isComputing = false;
    });
  };
}

/** Computes a value, but not its members. */
export async function force(value: unknown): Promise<unknown> {
  return typeof value === 'function' ? force(await value()) : value;
}

/** Computes a value that must not have an unknown part. @throws INVALID_REQUEST */
export async function known(value: unknown): Promise<unknown> {
  const forced = await force(value);
  if (typeof forced === 'string' && forced.includes(UNKNOWN)) throw explainUnknown(forced);
  return forced;
}

/** Returns `UNKNOWN` with the reason in hexadecimal, so that the reason survives the parsing of a generated file. */
export function unknownBecause(error: LarderError): string {
  return `${UNKNOWN}${Buffer.from(explain(error).slice(0, 300)).toString('hex')}_`;
}

/** Returns why the last unknown part of a text is not known. */
export function explainUnknown(text: string): LarderError {
  const reason = text.match(REASON)?.at(-1);
  if (!reason) return cannotEvaluate('a text that depends on the environment');
  return new LarderError('INVALID_REQUEST', Buffer.from(reason.slice(0, -1), 'hex').toString());
}

/** Returns a name or a message without the reasons of its unknown parts. */
export function withoutReasons(text: string): string {
  return text.replace(REASON, '');
}

/** Converts a value to a text, which may have unknown parts. @throws INVALID_REQUEST */
export async function textOf(value: unknown): Promise<string> {
  const forced = await force(value);
  if (typeof forced === 'string') return forced.normalize(); // as the CLIs do with every text
  if (typeof forced === 'symbol') return `${forced.description}`;
  if (typeof forced === 'boolean') return `${forced}`;
  if (typeof forced === 'number') {
    // The CLIs compute with more digits, and write no exponents.
    if (PLAIN_NUMBER.test(`${forced}`) && !Object.is(forced, -0)) return `${forced}`;
    throw cannotEvaluate('a number with so many digits');
  }
  throw new LarderError('INVALID_REQUEST', 'a text is expected');
}

/** Converts a value to a text such as a path, which may have unknown parts. @throws INVALID_REQUEST */
export async function shortText(value: unknown): Promise<string> {
  const text = await textOf(value);
  if (text.length > MAX_ARGUMENT_LENGTH) throw cannotEvaluate('an argument over the limit of 2,000 characters');
  return text;
}

/** Converts a value to a text such as a source or a version. @throws INVALID_REQUEST */
export async function knownText(value: unknown): Promise<string> {
  return shortText(await known(value));
}

/** @throws INVALID_REQUEST */
export async function isTrue(value: unknown): Promise<boolean> {
  const text = await knownText(value);
  if (text === 'true' || text === 'false') return text === 'true';
  throw new LarderError('INVALID_REQUEST', 'true or false is expected');
}

/** @throws INVALID_REQUEST */
export async function numberOf(value: unknown): Promise<number> {
  const text = await knownText(value);
  if (PLAIN_NUMBER.test(text)) return Number(text);
  throw new LarderError('INVALID_REQUEST', 'a number is expected');
}

/** Computes a value that the result does not depend on. Returns undefined when it cannot be evaluated. */
export async function peek(value: unknown): Promise<unknown> {
  return force(value).catch((error) => {
    if (!(error instanceof LarderError)) throw error;
  });
}

/**
 * Returns a value after the CLIs have converted it to a type that it shares with others, as they do with the two
 * results of a conditional.
 */
export async function unify(value: unknown, others: readonly unknown[]): Promise<unknown> {
  const chosen = await force(value);
  if (chosen === null) return null;
  const types = new Set<string>();
  for (const each of [chosen, ...others]) {
    const found = await peek(each);
    types.add(Array.isArray(found) ? 'list' : typeof (found ?? undefined)); // a null has a type, too
  }
  if (types.size <= 1 && typeof chosen !== 'object') return chosen;
  const isUnknown = types.delete('undefined');
  const hasCollection = types.has('list') || types.has('object');
  if (types.size > 1 && (hasCollection || !(types.has('string') || isUnknown)))
    throw cannotEvaluate('a choice between values of different types');
  return types.has('string') ? textOf(chosen) : loosen(chosen);
}

/** Forgets the types of the numbers and bools in a value, which the CLIs may have converted to texts. */
export async function loosen(value: unknown): Promise<unknown> {
  const forced = await force(value);
  if (typeof forced === 'number' || typeof forced === 'boolean') return Symbol(await textOf(forced));
  return typeof forced === 'object' && forced !== null ? mapMembers(forced, loosen) : forced;
}

/** Converts each member of a list or an object, when it is used. */
export function mapMembers(collection: object, convert: (member: unknown) => Promise<unknown>): unknown {
  const defer = (member: unknown): Lazy => lazy(() => convert(member));
  if (Array.isArray(collection)) return collection.map(defer);
  return Object.fromEntries(Object.entries(collection).map(([key, member]) => [key, defer(member)]));
}

/** Converts a value to an object; null has no members. @throws INVALID_REQUEST */
export async function objectOf(value: unknown): Promise<Body> {
  const forced = (await force(value)) ?? {};
  if (isBody(forced)) return forced;
  throw new LarderError('INVALID_REQUEST', 'an object is expected');
}

/** @throws INVALID_REQUEST */
export async function listOf(value: unknown): Promise<unknown[]> {
  const forced = await known(value);
  if (Array.isArray(forced)) return forced;
  throw new LarderError('INVALID_REQUEST', 'a list is expected');
}

/** Returns a member of an object or a list. @throws NOT_FOUND when it is known that there is none */
export async function memberOf(value: unknown, key: string): Promise<unknown> {
  const members = (await known(value)) as Body | null;
  if (Array.isArray(members) && !/^(?:0|[1-9]\d*)$/.test(key)) throw cannotEvaluate('this index of a list');
  if (typeof members === 'object' && members !== null && Object.hasOwn(members, key)) return force(members[key]);
  throw new LarderError('NOT_FOUND', `${JSON.stringify(key.slice(0, 100))} is not defined`);
}

/** Joins values to a text. @throws INVALID_REQUEST */
export async function joinTexts(values: readonly unknown[], separator = ''): Promise<string> {
  let text = '';
  for (const [index, value] of values.entries()) {
    text += (index > 0 ? separator : '') + (await textOf(value));
    if (text.length > MAX_TEXT_LENGTH) throw cannotEvaluate('a text over the limit of 1 MiB');
  }
  return text;
}

export function cannotEvaluate(what: string, hint?: string): LarderError {
  return new LarderError('INVALID_REQUEST', `${what} cannot be evaluated`, { hint });
}

const faultyFiles = new WeakMap<object, string>();

/** Records the file whose expression has caused an error, unless one is known already. Returns the error. */
export function blame(error: unknown, file: string | undefined): unknown {
  if (error instanceof Error && file !== undefined && !faultyFiles.has(error)) faultyFiles.set(error, file);
  return error;
}

export function findBlamed(error: unknown): string | undefined {
  return faultyFiles.get(error as object);
}
