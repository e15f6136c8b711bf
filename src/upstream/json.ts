import * as z from 'zod';

/** Returns the JSON object that a text begins with. Ignores what follows it, as the CLIs do. */
export function parseObject(text: string): Record<string, unknown> | undefined {
  try {
    const json = JSON.parse(text);
    return isObject(json) ? json : undefined;
  } catch (error) {
    const [, end] =
      /^Unexpected non-whitespace character after JSON at position (\d+)/.exec((error as Error).message) ?? [];
    return end ? parseObject(text.slice(0, Number(end))) : undefined;
  }
}

/** Reads an object whatever the case of its keys, as Go does. The keys of the schema are in lower case. */
export function anyCase<T extends z.ZodType>(schema: T): z.ZodType<z.infer<T>> {
  const lowerKeys = (value: unknown): unknown =>
    isObject(value) ? Object.fromEntries(Object.entries(value).map(([key, item]) => [key.toLowerCase(), item])) : value;
  return z.preprocess(lowerKeys, schema);
}

/** Parses a list and drops entries that do not match the schema, so that one bad entry does not fail the list. */
export function listOf<T extends z.ZodType>(schema: T): z.ZodType<z.infer<T>[]> {
  const entry = anyCase(schema);
  return z.array(z.unknown()).transform((items) =>
    items.flatMap((item): z.infer<T>[] => {
      const parsed = entry.safeParse(item);
      return parsed.success ? [parsed.data] : [];
    }),
  );
}

export function isObject(value: unknown): value is Record<string, unknown> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
