import * as z from 'zod';
import type { Infer } from './schemas.ts';

/** The query parameters that choose one page of a list. */
export const pagingSchema = z.object({
  offset: z.coerce.number().int().min(0).default(0),
  limit: z.coerce.number().int().min(1).max(20_000).default(25),
});
export type Paging = Infer<typeof pagingSchema>;

const positionSchema = z.object({
  total: z.number().describe('The length of the whole list'),
  offset: z.number(),
  limit: z.number(),
});

/** Returns the schema of one page of a list. */
export function pagedSchema<Item extends z.ZodType>(item: Item) {
  return positionSchema.extend({ items: z.array(item) });
}
export type Paged<Item> = Infer<typeof positionSchema> & { readonly items: readonly Item[] };

export function pageOf<T>(all: readonly T[], { offset, limit }: Paging): Paged<T> {
  return { total: all.length, offset, limit, items: all.slice(offset, offset + limit) };
}
