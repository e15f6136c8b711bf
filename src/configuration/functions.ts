import { posix } from 'node:path';
import { ignoreNotFound } from '../errors.ts';
import { cannotEvaluate, force, joinTexts, known, knownText, objectOf, textOf } from './values.ts';

/** Functions of the language by name. Their arguments are lazy. */
export type Functions = Readonly<Record<string, (...args: unknown[]) => Promise<unknown>>>;

/** Those that sources and versions are commonly made with. */
export const FUNCTIONS: Functions = {
  basename: async (path) => posix.basename(await textOf(path)),
  dirname: async (path) => posix.dirname(await textOf(path)),
  lower: async (text) => (await knownText(text)).toLowerCase(),
  trimspace: async (text) => (await knownText(text)).trim(),
  tostring: knownText,

  // Only what is known to be absent is skipped, not what is unknown.
  async try(...values) {
    for (const value of values.slice(0, -1)) {
      const found = await force(value).catch(ignoreNotFound);
      if (found !== undefined) return found;
    }
    return values.at(-1);
  },

  async coalesce(...values) {
    for (const value of values) if (((await known(value)) ?? '') !== '') return value;
    throw cannotEvaluate('coalesce() without a value');
  },

  async format(pattern, ...values) {
    const [first, ...rest] = (await knownText(pattern)).split(/%[sdv]/);
    if (`${first}${rest}`.includes('%')) throw cannotEvaluate('format() with other verbs than %s, %d and %v');
    return joinTexts([first, ...rest.flatMap((text, index) => [values[index], text])]);
  },

  async join(separator, ...lists) {
    const items: unknown[] = [];
    for (const list of lists) items.push(await force(list));
    return joinTexts(items.flat(), await textOf(separator));
  },

  async lookup(map, key, fallback) {
    const [members, name] = [await objectOf(map), await knownText(key)];
    return Object.hasOwn(members, name) ? members[name] : fallback;
  },

  async merge(...maps) {
    const merged = Object.create(null);
    for (const map of maps) Object.assign(merged, await objectOf(map));
    return merged;
  },
};
