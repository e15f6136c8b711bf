import * as z from 'zod';
import type { State, StateFile } from '../../storage/state.ts';

const namespaceNameSchema = z.object({
  hostname: z.string(),
  namespace: z.string(),
  /** The templates that its modules are made with. Missing for a namespace that comes from another Larder. */
  source: z.string().optional(),
});
/** One name under which an own namespace is or was served. */
export type NamespaceName = z.infer<typeof namespaceNameSchema>;

const historySchema = z.strictObject({
  /** Every name that the settings have had at any start of the mirror. */
  names: z.array(namespaceNameSchema),
  /** The private namespaces, as `HOSTNAME/NAMESPACE` in lower case. From the settings, and from upstream Larders. */
  private: z.array(z.string()),
});
/** The names and privacy of own namespaces. Those of modules stay for good, so that no new setting lifts a block or exposes one. */
export type NamespaceHistory = z.infer<typeof historySchema>;

export const NAMESPACE_HISTORY_FILE: StateFile<NamespaceHistory> = {
  path: 'state/own-namespaces.json',
  schema: historySchema,
  initial: { names: [], private: [] },
};

/** Adds entries to the stored history. Writes nothing if it has them all. @throws STORAGE */
export async function noteHistory(state: State<NamespaceHistory> | undefined, more: NamespaceHistory): Promise<void> {
  if (!state || extendHistory(state.value, more) === state.value) return;
  await state.update((history) => extendHistory(history, more));
}

/** Returns the history with more entries; the same object if it has them all. */
function extendHistory(history: NamespaceHistory, more: NamespaceHistory): NamespaceHistory {
  const keyOf = ({ hostname, namespace, source }: NamespaceName): string => `${hostname}/${namespace} ${source}`;
  const names = [...new Map([...history.names, ...more.names].map((name) => [keyOf(name), name])).values()];
  const privateOnes = [...new Set([...history.private, ...more.private])];
  const isSame = names.length === history.names.length && privateOnes.length === history.private.length;
  return isSame ? history : { names, private: privateOnes };
}
