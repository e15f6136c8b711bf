import type * as z from 'zod';
import { unlessThrown } from './errors.ts';

/** Parses JSON that can be recreated if it is lost. Returns undefined when it is missing or damaged. */
export function parseDisposable<T>(schema: z.ZodType<T>, text: string | undefined): T | undefined {
  return text === undefined ? undefined : unlessThrown(() => schema.parse(JSON.parse(text)));
}
