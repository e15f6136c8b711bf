/** Returns the value of a key, which is created at its first use. */
export function remember<Key, Value>(
  values: { get(key: Key): Value | undefined; set(key: Key, value: Value): unknown },
  key: Key,
  create: () => Value,
): Value {
  const value = values.get(key) ?? create();
  values.set(key, value);
  return value;
}
