import type * as z from 'zod';

/** Parses JSON that can be recreated if it is lost. Returns undefined when it is missing or damaged. */
export function parseDisposable<T>(schema: z.ZodType<T>, text: string | undefined): T | undefined {
  try {
    return text === undefined ? undefined : schema.parse(JSON.parse(text));
  } catch {
    return undefined;
  }
}
