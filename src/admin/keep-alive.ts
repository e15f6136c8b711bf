import type { Response } from 'express';

/** Clients and proxies close a connection that is silent for long. */
const KEEP_ALIVE_EVERY_MS = 15_000;

/**
 * Sends white space before a JSON answer until it is ready. Once white space has been sent, an error can no longer
 * change the status.
 */
export async function keepAlive<T>(res: Response, answer: Promise<T>): Promise<T> {
  const ticker = setInterval(() => writeNow(res, 'application/json', '\n'), KEEP_ALIVE_EVERY_MS);
  return answer.finally(() => clearInterval(ticker));
}

/** Writes a part of an answer, which proxies must not hold back. */
export function writeNow(res: Response, type: string, text: string): void {
  if (!res.headersSent) res.set({ 'Content-Type': type, 'Cache-Control': 'no-store', 'X-Accel-Buffering': 'no' });
  res.write(text);
}
