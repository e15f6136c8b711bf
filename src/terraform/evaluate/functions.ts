import { posix } from 'node:path';
import { ignoreNotFound, LarderError } from '../../common/errors.ts';
import {
  cannotEvaluate,
  force,
  joinTexts,
  known,
  knownText,
  listOf,
  loosen,
  numberOf,
  objectOf,
  peek,
  textOf,
  unify,
} from './values.ts';

/** Functions of the language by name. Their arguments are lazy. */
export type Functions = Readonly<Record<string, (...args: unknown[]) => Promise<unknown>>>;

/** Those that sources and versions are commonly made with. */
export const FUNCTIONS: Functions = {
  basename: withOneArgument(async (value) => {
    const path = await textOf(value);
    return posix.basename(path) || (path === '' ? '.' : '/');
  }),

  // Unlike that of Node.js, it takes `a/b/` for a directory, and resolves `..`.
  dirname: withOneArgument(async (value) => {
    const path = await textOf(value);
    return posix.normalize(path.slice(0, path.lastIndexOf('/') + 1)).replace(/(?<=.)\/$/s, '');
  }),

  lower: withOneArgument(async (value) => {
    const text = await knownText(value);
    if (/[İΣ]/.test(text)) throw cannotEvaluate('lower() with this letter'); // for which Go and JavaScript differ
    return text.toLowerCase();
  }),

  trimspace: withOneArgument(
    async (text) => /\P{White_Space}(?:.*\P{White_Space})?/su.exec(await knownText(text))?.[0] ?? '',
  ),
  tostring: withOneArgument(async (value) => ((await force(value)) === null ? null : knownText(value))),

  // Only what is known to be absent is skipped, not what is unknown.
  async try(...values) {
    for (const value of values.slice(0, -1)) {
      const found = await force(value).catch(ignoreNotFound);
      if (found !== undefined) return found;
    }
    if (values.length === 0) throw wrongArguments();
    return values.at(-1);
  },

  async coalesce(...values) {
    for (const value of values) if (((await known(value)) ?? '') !== '') return unify(value, values);
    throw cannotEvaluate('coalesce() without a value');
  },

  compact: withOneArgument(async (list) => {
    const texts: string[] = [];
    for (const item of await listOf(list)) if (((await known(item)) ?? '') !== '') texts.push(await textOf(item));
    return texts;
  }),

  async concat(...lists) {
    const items: unknown[][] = [];
    for (const list of lists) items.push(await listOf(list));
    if (items.length === 0) throw wrongArguments();
    return loosen(items.flat()); // lists of different types are converted to one
  },

  async format(pattern, ...values) {
    const parts: unknown[] = [];
    for (const part of (await knownText(pattern)).split(/(%.?)/s)) {
      if (part === '%%') parts.push('%');
      else parts.push(part.startsWith('%') ? await formatValue(part, values.shift()) : part);
    }
    if (values.length > 0) throw wrongArguments();
    return joinTexts(parts);
  },

  async join(separator, ...lists) {
    const items: unknown[] = [];
    for (const list of lists) items.push(await force(list));
    if (items.length === 0 || !items.every(Array.isArray)) throw wrongArguments();
    return joinTexts(items.flat(), await textOf(separator));
  },

  async lookup(map, key, fallback, ...more) {
    if (more.length > 0 || (await force(map)) === null) throw wrongArguments();
    const [members, name] = [await objectOf(map), await knownText(key)];
    if (await mayBeConverted(fallback, Object.values(members)))
      throw cannotEvaluate('lookup() with a default of another type');
    if (Object.hasOwn(members, name)) return members[name];
    if (fallback === undefined) throw new LarderError('NOT_FOUND', `${JSON.stringify(name)} is not defined`);
    return loosen(fallback);
  },

  async merge(...maps) {
    const merged = Object.create(null);
    for (const map of maps) Object.assign(merged, await objectOf(map));
    return merged;
  },
};

function withOneArgument(compute: (value: unknown) => Promise<unknown>): Functions[string] {
  return (...values) => (values.length === 1 ? compute(values[0]) : Promise.reject(wrongArguments()));
}

/**
 * Returns whether the default of `lookup` may be converted to something else than a text. In a map, unlike in an
 * object, it gets the one type that all members have.
 */
async function mayBeConverted(fallback: unknown, members: readonly unknown[]): Promise<boolean> {
  const given = (await peek(fallback)) ?? undefined;
  if (given === undefined) return false;
  const types = new Set<string>();
  for (const member of members) {
    const value = (await peek(member)) ?? undefined;
    if (value !== undefined) types.add(typeof value);
    if (types.size > 1 || types.has(typeof given)) return false;
  }
  return types.size === 1 && !(types.has('string') && typeof given !== 'object');
}

async function formatValue(verb: string, value: unknown): Promise<string> {
  if (value === undefined) throw wrongArguments();
  if (verb === '%s') return textOf(value);
  if (verb !== '%d' && verb !== '%v') throw cannotEvaluate('format() with other verbs than %s, %d and %v');
  const text = await textOf(verb === '%d' ? await numberOf(value) : value);
  // %d refuses fractions, and %v writes large and small numbers with an exponent.
  const isPlain =
    verb === '%d' ? !text.includes('.') : typeof (await force(value)) === 'string' || !/\d{7}|\.0000/.test(text);
  if (!isPlain) throw cannotEvaluate(`format() with ${verb} and this number`);
  return text;
}

function wrongArguments(): LarderError {
  return cannotEvaluate('a function with such arguments');
}
