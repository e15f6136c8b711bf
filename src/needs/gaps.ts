import { type ErrorCode, explain, hasCode, LarderError } from '../errors.ts';
import type { Mirror } from '../kinds/mirrors.ts';
import type { Mirrored } from '../mirror/mirrored.ts';
import type { Coverage, Needs } from '../terraform/needs.ts';
import type { Item } from './findings.ts';
import { type PlanOptions, plan } from './plan.ts';

export interface Gaps extends Coverage {
  readonly missing: readonly Gap[];
  /** The names of the items that are there. */
  readonly there: readonly string[];
  /** How many items are there. */
  readonly present: { readonly archives: number; readonly packages: number };
}

interface Gap {
  readonly item: string;
  readonly reason: string;
  /** SEALED for what is merely not stored, so that `warm` can ask for it. */
  readonly code: ErrorCode;
  /** The first ten directories or files that need it. */
  readonly neededBy: readonly string[];
}

/**
 * Finds what would fail if no upstream could be reached now.
 * @param options with a mirror that asks nobody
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
  const there: string[] = [];
  const present = { archives: 0, packages: 0 };
  for (const [index, { item, neededBy }] of items.entries()) {
    signal.throwIfAborted();
    onProgress?.(`${index} of ${items.length} items checked`);
    const cause = item.isStored ? undefined : await findCause(item);
    if (cause) missing.push({ item: item.name, ...cause, neededBy: [...neededBy] });
    else {
      there.push(item.name);
      present[item.isPackage ? 'packages' : 'archives'] += 1;
    }
  }
  return { missing, there, present, ...coverage };
}

/** Returns why an item is missing; undefined when it is there. */
async function findCause({ find }: Item): Promise<Pick<Gap, 'reason' | 'code'> | undefined> {
  const notStored = { reason: 'it is not stored', code: 'SEALED' } as const;
  try {
    return (await find()).size === undefined ? notStored : undefined;
  } catch (error) {
    // With a cause, only a part is missing, such as a submodule.
    if (hasCode(error, 'SEALED')) return error.cause ? { ...notStored, reason: error.message } : notStored;
    // A sealed mirror knows only what is stored, so the upstream may have it.
    if (hasCode(error, 'NOT_FOUND')) return { ...notStored, reason: `in the store, ${explain(error)}` };
    if (error instanceof LarderError) return { reason: explain(error), code: error.code };
    throw error;
  }
}

/** @throws NOT_ALLOWED if the registry checks each client's token, which it cannot do while it is unreachable */
function checkTokens<M extends Mirrored>(mirrored: M): M {
  const { hostname, forwardsToken } = mirrored.upstream;
  if (!forwardsToken) return mirrored;
  const message = `${hostname} has credentials.forward, so its content cannot be served while it is unreachable`;
  throw new LarderError('NOT_ALLOWED', message);
}
