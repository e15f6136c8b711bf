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
