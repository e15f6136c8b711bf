/** Returns the value of a key, which is created at its first use. */
export function remember<Key, Value>(
  values: { get(key: Key): Value | undefined; set(key: Key, value: NoInfer<Value>): unknown },
  key: Key,
  create: () => Value,
): Value {
  const value = values.get(key) ?? create();
  values.set(key, value);
  return value;
}

/** Like `Map.groupBy`, which Node.js 20 lacks. */
export function groupBy<Item, Key>(items: Iterable<Item>, keyOf: (item: Item) => Key): Map<Key, Item[]> {
  const groups = new Map<Key, Item[]>();
  for (const item of items) remember(groups, keyOf(item), () => []).push(item);
  return groups;
}

/**
 * Returns the options for an `LRUCache` with at most this many entries. With the option `max`, the cache would allocate all of
 * its slots at once, which for all caches together took a third of the time of creating the server.
 */
export function upTo(entries: number): { maxSize: number; sizeCalculation: () => number } {
  return { maxSize: entries, sizeCalculation: () => 1 };
}
