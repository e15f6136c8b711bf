import * as z from 'zod';
import { explain, hasCode, LarderError } from '../common/errors.ts';
import type { Mirror } from '../kinds/mirrors.ts';
import type { Mirrored } from '../mirror/mirrored.ts';
import type { Infer } from '../schemas.ts';
import { coverageSchema, itemSchema, type NamedItem, type Needs } from '../terraform/needs.ts';
import type { Item } from './findings.ts';
import { type PlanOptions, plan } from './plan.ts';
import { NotCachedError } from './version-choices.ts';

const gapSchema = itemSchema.extend({
  reason: z.string(),
  code: z.string().describe('SEALED for what is merely not stored; else a refusal such as BLOCKED'),
  neededBy: z.array(z.string()).describe('The first ten directories or files that need the item'),
  versionIfSealed: z
    .string()
    .optional()
    .describe('Set if a seal would avoid the gap: the stored version that clients would then choose'),
});
export type Gap = Infer<typeof gapSchema>;
type Cause = Pick<Gap, 'reason' | 'code' | 'versionIfSealed'>;

export const gapsSchema = coverageSchema.extend({
  missing: z.array(gapSchema),
  there: z.array(z.string()).describe('The names of the items that are there'),
  presentItems: z.array(itemSchema).describe('The items that are there, each with its subject'),
  present: z
    .object({ archives: z.number(), packages: z.number() })
    .describe('How many items are there. Modules and repositories count as packages, all others as archives'),
});
export type Gaps = Infer<typeof gapsSchema>;

/**
 * Finds what would fail if no upstream could be reached now.
 * @param options with a sealed view of the mirror, which sends no requests to upstreams
 * @throws the reason of the signal
 */
export async function findGaps(needs: Needs, options: PlanOptions): Promise<Gaps> {
  const { mirror: sealed, onProgress, signal } = options;
  const mirror: Mirror = {
    ...sealed,
    openProvider: (provider) => checkTokens(sealed.openProvider(provider)),
    openModule: (module) => checkTokens(sealed.openModule(module)),
  };
  const items: { item: Item; neededBy: ReadonlySet<string> }[] = [];
  const coverage = await plan(needs, { ...options, mirror, comparesHashes: true }, (item, neededBy) =>
    items.push({ item, neededBy }),
  );
  const missing: Gap[] = [];
  const presentItems: NamedItem[] = [];
  for (const [index, { item, neededBy }] of items.entries()) {
    signal.throwIfAborted();
    onProgress?.(`${index} of ${items.length} items checked`);
    const cause = item.isStored ? undefined : await findCause(item);
    if (cause) missing.push({ ...item.fields, ...withSealAdvice(cause, item), neededBy: [...neededBy] });
    else presentItems.push(item.fields);
  }
  const packages = presentItems.filter(({ subject: { kind } }) => kind === 'module' || kind === 'repository').length;
  const present = { archives: presentItems.length - packages, packages };
  return { missing, there: presentItems.map(({ item }) => item), presentItems, present, ...coverage };
}

/** Moves the gaps that a seal would avoid from `missing` to `notes`. */
export function withOutageGapsAsNotes(gaps: Gaps): Gaps {
  const missing = gaps.missing.filter(({ versionIfSealed }) => !versionIfSealed);
  const moved = gaps.missing.filter(({ versionIfSealed }) => versionIfSealed);
  return { ...gaps, missing, notes: [...gaps.notes, ...moved.map(({ item, reason }) => `${item}: ${reason}`)] };
}

/** Returns why an item is missing; undefined when a sealed mirror would serve it. */
async function findCause({ find }: Item): Promise<Cause | undefined> {
  const notStored = { reason: 'it is not stored', code: 'SEALED' } as const;
  try {
    return (await find()).size === undefined ? notStored : undefined;
  } catch (error) {
    if (hasCode(error, 'SEALED')) return error.isPartMissing ? { ...notStored, reason: error.message } : notStored;
    if (error instanceof NotCachedError) return { ...notStored, reason: error.message }; // the seal is only simulated
    // A sealed mirror knows only what is stored, so the upstream may still have the item.
    if (hasCode(error, 'NOT_FOUND')) return { ...notStored, reason: `in the store, ${explain(error)}` };
    if (error instanceof LarderError) return { reason: explain(error), code: error.code };
    throw error;
  }
}

function withSealAdvice(cause: Cause, { versionIfSealed }: Item): Cause {
  if (!versionIfSealed) return cause;
  const advice = `clients choose it over the cached ${versionIfSealed} even in an outage; larder seal would avoid that`;
  return { ...cause, reason: `${cause.reason}, and ${advice}`, versionIfSealed };
}

/** @throws NOT_ALLOWED if the registry checks each client's token, which it cannot do while it is unreachable */
function checkTokens<M extends Mirrored>(mirrored: M): M {
  const { hostname, forwardsToken } = mirrored.upstream;
  if (!forwardsToken) return mirrored;
  const message = `${hostname} has credentials.forward, so its content cannot be served while it is unreachable`;
  throw new LarderError('NOT_ALLOWED', message);
}
