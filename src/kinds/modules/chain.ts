/** What one Larder tells another about an own module in module registry responses. Other clients ignore it. */
import type { IncomingHttpHeaders } from 'node:http';
import { LarderError } from '../../common/errors.ts';
import { type CarriedBinding, carriedBindingSchema } from './record.ts';

/** The response header that has the binding of a version, as `tag=...&commit=...&date=...`. */
export const BINDING_HEADER = 'larder-binding';

export function writeBindingHeader({ tag, commit, date }: CarriedBinding): string {
  return `${new URLSearchParams({ tag, commit, date: `${date}` })}`;
}

/**
 * Returns undefined for a response without the header.
 * @param url of the request, for the error message
 * @throws UPSTREAM_INVALID
 */
export function readBindingHeader(headers: IncomingHttpHeaders, url: URL): CarriedBinding | undefined {
  const text = headers[BINDING_HEADER];
  if (text === undefined) return undefined;
  const { tag, commit, date } = Object.fromEntries(new URLSearchParams(`${text}`));
  const { data } = carriedBindingSchema.safeParse({ tag, commit, date: Number(date) });
  if (data) return data;
  throw new LarderError('UPSTREAM_INVALID', `${url.host} sends a header ${BINDING_HEADER} that names no commit`);
}
