import * as z from 'zod';
import { parsePatterns } from '../../address/pattern.ts';
import type { State } from '../../storage/state.ts';
import { type Route, route } from './route.ts';
import { patterns } from './schemas.ts';

const pinList = z.strictObject({ patterns });

export function pinRoutes(pins: State<readonly string[]>): Route[] {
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
        await pins.set([...new Set([...(await pins.read()), ...body.patterns])]);
        return { patterns: pins.value };
      },
    }),
    route({
      method: 'delete',
      path: '/pins',
      summary: 'Remove pins',
      role: 'admin',
      isChange: true,
      body: pinList,
      answer: pinList,
      handle: async ({ body }) => {
        await pins.set((await pins.read()).filter((pattern) => !body.patterns.includes(pattern)));
        return { patterns: pins.value };
      },
    }),
  ];
}
