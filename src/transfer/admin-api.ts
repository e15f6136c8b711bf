import type { Readable } from 'node:stream';
import type { Dispatcher } from 'undici';

export type Method = 'GET' | 'HEAD' | 'POST' | 'PUT' | 'DELETE';

/** The admin API of a mirror, as transfers call it. Both methods throw the refusals of the server. */
export interface AdminApi {
  json<T>(path: string, method?: Method, body?: unknown): Promise<T>;
  send(
    path: string,
    options?: { method?: Method; headers?: Record<string, string>; body?: Readable },
  ): Promise<Dispatcher.ResponseData>;
}

/** `present` when the destination had the item already; `stored` when it was copied now. */
export type TransferState = 'present' | 'stored';

/** Whether a mirror is of release 0.3 or earlier. @throws a refusal of the server */
export async function isBefore04(server: AdminApi): Promise<boolean> {
  const { info } = await server.json<{ info: { version: string } }>('/admin/openapi.json');
  return /^0\.[0-3]\./.test(info.version);
}
