export interface Paging {
  readonly offset: number;
  readonly limit: number;
}

/** A part of a list. */
export interface Paged<T> extends Paging {
  /** The length of the whole list. */
  readonly total: number;
  readonly items: readonly T[];
}

export function pageOf<T>(all: readonly T[], { offset, limit }: Paging): Paged<T> {
  return { total: all.length, offset, limit, items: all.slice(offset, offset + limit) };
}
