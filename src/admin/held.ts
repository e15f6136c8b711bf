import { bulkhead } from 'cockatiel';
import * as z from 'zod';
import type { Subject } from '../address/pattern.ts';
import { compareVersions } from '../address/version.ts';
import { unlessLate } from '../common/async.ts';
import { hasCode, LarderError } from '../common/errors.ts';
import { type Route, route } from '../http/route.ts';
import { mostUsedFirst } from '../mirror/used-lists.ts';
import { OPERATOR } from '../policy/identity/client.ts';
import { type Infer, kind, time } from '../schemas.ts';
import type { AdminParts } from './parts.ts';

const LONGEST_MS = 8_000;
const AT_ONCE = 8;

const heldVersionSchema = z.object({
  kind,
  address: z.string(),
  version: z.string(),
  until: time.describe('When its cooldown ends'),
});
export type HeldVersion = Infer<typeof heldVersionSchema>;

const heldListSchema = z.object({
  rules: z
    .array(z.object({ pattern: z.string(), ageMs: z.number().describe('0 for no cooldown') }))
    .describe('The setting cooldown. The first pattern that matches a version applies'),
  sealed: z.literal(true).optional().describe('Set while the mirror is sealed, and so lists no new versions at all'),
  held: z.array(heldVersionSchema),
  unchecked: z.array(z.string()).describe('The addresses whose current versions could not be listed within 8 s'),
});
export type HeldList = Infer<typeof heldListSchema>;

export function heldRoutes(parts: AdminParts): Route[] {
  const rules = parts.rules.ages.map(({ pattern, age }) => ({ pattern: pattern.text, ageMs: age ?? 0 }));
  return [
    route({
      method: 'get',
      path: '/held',
      summary: 'List the versions that the cooldown holds back, for all addresses that the mirror has listed before',
      role: 'admin',
      answer: heldListSchema,
      handle: async () =>
        parts.isSealed()
          ? { rules, sealed: true as const, held: [], unchecked: [] }
          : { rules, ...(await listHeld(parts, await listCandidates(parts))) },
    }),
  ];
}

/**
 * Lists the addresses that have a cooldown, the most used first. Each address that was listed during a cooldown has a
 * directory in the store, for its first-seen dates.
 * @throws STORAGE
 */
async function listCandidates({ allKinds, policy, shared: { usedLists } }: AdminParts): Promise<Subject[]> {
  await usedLists.share(); // a replica that has just started has not read the lists yet
  const subjects: Subject[] = [...usedLists.list()].sort(mostUsedFirst).map(({ kind, address }) => ({ kind, address }));
  for (const { stored, versioned } of allKinds) {
    const { kind, root } = stored.layout;
    if (!versioned) continue;
    for (const [directory] of await stored.listDirectories()) {
      try {
        const address = versioned.identify(directory.slice(root.length + 1));
        if (address) subjects.push({ kind, address });
      } catch (error) {
        if (!(error instanceof LarderError)) throw error; // the directory is not named after an address
      }
    }
  }
  // First-seen dates lie in a directory in lower case, so an address may be here in two spellings.
  const unique = new Map<string, Subject>();
  for (const subject of subjects) {
    const key = subject.address.toLowerCase();
    if (!unique.has(key) && policy.hasCooldown(subject.address)) unique.set(key, subject);
  }
  return [...unique.values()];
}

async function listHeld(
  { mirrors, policy }: AdminParts,
  subjects: readonly Subject[],
): Promise<Pick<HeldList, 'held' | 'unchecked'>> {
  const unchecked = new Set(subjects.map(({ address }) => address));
  const held = new Map<string, HeldVersion>();
  const deadline = AbortSignal.timeout(LONGEST_MS);
  const check = async (subject: Subject): Promise<void> => {
    if (deadline.aborted) return;
    try {
      const mirrored = mirrors.for(OPERATOR).open(subject);
      const { kind, address } = mirrored.subject; // an own module may have a new name by now
      const { value, stale } = await mirrored.versions();
      for (const { version, heldUntil } of value.withheld) {
        if (!heldUntil) continue;
        held.set(`${address} ${version}`, { kind, address, version, until: new Date(heldUntil).toISOString() });
      }
      if (!stale) unchecked.delete(subject.address);
    } catch (error) {
      if (!(error instanceof LarderError)) throw error;
      // A registry with `credentials.forward` may hide an address from this request, which has no client's token.
      const isGone = hasCode(error, 'NOT_FOUND') && !policy.forwardsToken(subject);
      // Clients get no version of such an address, so its cooldown does not matter.
      if (isGone || hasCode(error, 'BLOCKED', 'NOT_ALLOWED')) unchecked.delete(subject.address);
    }
  };
  const limit = bulkhead(AT_ONCE, Number.POSITIVE_INFINITY);
  await unlessLate(LONGEST_MS, Promise.all(subjects.map((subject) => limit.execute(() => check(subject)))));
  return {
    held: [...held.values()].sort(
      (a, b) => a.address.localeCompare(b.address) || compareVersions(b.version, a.version),
    ),
    unchecked: [...unchecked].sort(),
  };
}
