import * as z from 'zod';
import type { State } from '../../storage/state.ts';
import { type Route, route } from './route.ts';

const sealState = z.strictObject({ sealed: z.boolean() });

export function sealRoutes(seal: State<{ sealed: boolean }>): Route[] {
  return [
    route({
      method: 'get',
      path: '/seal',
      summary: 'Tell whether the mirror is sealed',
      role: 'admin',
      answer: sealState,
      handle: () => seal.value,
    }),
    route({
      method: 'put',
      path: '/seal',
      summary: 'Seal or unseal the mirror',
      role: 'admin',
      isChange: true,
      body: sealState,
      answer: sealState,
      handle: async ({ body }) => {
        await seal.update(() => body);
        return seal.value;
      },
    }),
  ];
}
