import * as z from 'zod';
import { Pattern, parsePatterns } from '../address/pattern.ts';
import { type Route, route } from '../http/route.ts';
import { type Infer, patterns } from '../schemas.ts';
import type { AdminParts } from './parts.ts';

const pinList = z.strictObject({ patterns });
export type PinList = Infer<typeof pinList>;

const unpinned = pinList.extend({ removed: patterns });
export type Unpinned = Infer<typeof unpinned>;

export function pinRoutes({ pins }: AdminParts): Route[] {
  return [
    route({
      method: 'get',
      path: '/pins',
      summary: 'List the pins',
      role: 'admin',
      answer: pinList,
      handle: () => ({ patterns: pins.value }),
    }),
    route({
      method: 'put',
      path: '/pins',
      summary: 'Add pins',
      role: 'admin',
      isChange: true,
      body: pinList,
      answer: pinList,
      handle: async ({ body }) => {
        parsePatterns(body.patterns); // throws when one cannot be read
        const add = (old: readonly string[]): string[] => [
          ...new Map([...old, ...body.patterns].map((text) => [keyOf(text), text])).values(),
        ];
        return { patterns: await pins.update(add) };
      },
    }),
    route({
      method: 'delete',
      path: '/pins',
      summary: 'Remove pins',
      role: 'admin',
      isChange: true,
      body: pinList,
      answer: unpinned,
      handle: async ({ body }) => {
        const keys = new Set(body.patterns.map(keyOf));
        let removed: string[] = [];
        const left = await pins.update((old) => {
          removed = old.filter((text) => keys.has(keyOf(text)));
          return old.filter((text) => !keys.has(keyOf(text)));
        });
        return { patterns: left, removed };
      },
    }),
  ];
}

/** Returns the same text for all spellings of a pattern. */
function keyOf(text: string): string {
  try {
    const { parts, constraints } = new Pattern(text);
    return `${parts.join('/')} ${constraints.replaceAll(' ', '')}`;
  } catch {
    return text; // a stored pin that is no valid pattern can still be removed by its exact text
  }
}
