/**
 * A value is JSON in which any part may be lazy: a function that computes it. So a `source` is known even when other
 * locals of its file need the environment or a cloud.
 */
import { LarderError } from '../errors.ts';
import { type Body, isBody } from './blocks.ts';

type Lazy = () => Promise<unknown>;

/** Stands in a text for a part that is not known. It is valid both inside and outside of quotes. */
export const UNKNOWN = '__unknown__';

const MAX_TEXT_LENGTH = 2 ** 20;
const MAX_ARGUMENT_LENGTH = 2_000;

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
  if (typeof forced === 'string' && forced.includes(UNKNOWN))
    throw cannotEvaluate('a text that depends on the environment');
  return forced;
}

/** Converts a value to a text, which may have unknown parts. @throws INVALID_REQUEST */
export async function textOf(value: unknown): Promise<string> {
  const forced = await force(value);
  if (['string', 'number', 'boolean'].includes(typeof forced)) return `${forced}`;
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
  return (await knownText(value)) === 'true';
}

/** Converts a value to an object; null has no members. @throws INVALID_REQUEST */
export async function objectOf(value: unknown): Promise<Body> {
  const forced = (await force(value)) ?? {};
  if (isBody(forced)) return forced;
  throw new LarderError('INVALID_REQUEST', 'an object is expected');
}

/** Returns a member of an object or a list. @throws NOT_FOUND when it is known that there is none */
export async function memberOf(value: unknown, key: string): Promise<unknown> {
  const members = (await known(value)) as Body | null;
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
