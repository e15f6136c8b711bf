import { bulkhead } from 'cockatiel';
import * as z from 'zod';
import type { Module } from '../../../address/address.ts';
import { unlessLate } from '../../../async.ts';
import { hasCode, LarderError } from '../../../errors.ts';
import { type Route, route } from '../../../http/route.ts';
import type { Offer } from '../../../mirror/offer.ts';
import type { Infer } from '../../../schemas.ts';
import type { OwnModules } from './own-modules.ts';
import { selectHeld } from './releases.ts';

const LONGEST_MS = 8_000;
const AT_ONCE = 8;

const heldListSchema = z.object({
  held: z.array(z.object({ address: z.string(), version: z.string(), reason: z.string() })),
  unchecked: z.array(z.string()).describe('The modules whose current versions could not be listed within 8 s'),
});
export type HeldList = Infer<typeof heldListSchema>;

interface HeldParts {
  /** Undefined unless the settings have a namespace with a repository. */
  readonly own: OwnModules | undefined;
  readonly hasCooldown: (address: string) => boolean;
  /** Lists the versions of a module with all rules applied. */
  readonly listOffered: (module: Module) => Promise<{ value: Offer; stale?: unknown }>;
}

export function heldRoute(parts: HeldParts): Route {
  return route({
    method: 'get',
    path: '/held',
    summary: 'List the versions that the cooldown holds back, of the own modules that have been listed before',
    role: 'admin',
    answer: heldListSchema,
    handle: () => listHeld(parts),
  });
}

async function listHeld({ own, hasCooldown, listOffered }: HeldParts): Promise<HeldList> {
  const modules = ((await own?.listKnown()) ?? []).map(({ module }) => module).filter((each) => hasCooldown(`${each}`));
  const unchecked = new Set(modules.map(String));
  const held: HeldList['held'][number][] = [];
  const deadline = AbortSignal.timeout(LONGEST_MS);
  const look = async (module: Module): Promise<void> => {
    if (deadline.aborted) return;
    const address = `${module}`;
    try {
      const { value, stale } = await listOffered(module);
      held.push(...selectHeld(value.withheld).map((each) => ({ address, ...each })));
      if (!stale) unchecked.delete(address);
    } catch (error) {
      if (!(error instanceof LarderError)) throw error;
      if (hasCode(error, 'NOT_FOUND', 'BLOCKED', 'NOT_ALLOWED')) unchecked.delete(address); // no cooldown matters
    }
  };
  const limit = bulkhead(AT_ONCE, Number.POSITIVE_INFINITY);
  await unlessLate(LONGEST_MS, Promise.all(modules.map((module) => limit.execute(() => look(module)))));
  return { held: held.toSorted((a, b) => a.address.localeCompare(b.address)), unchecked: [...unchecked].sort() };
}
