import type { LookupAddress } from 'node:dns';
import { connect, type Socket } from 'node:net';

const NEXT_ATTEMPT_MS = 250;
/** TCP keep-alive stops a firewall from forgetting a connection during a scan, and ends one that it has forgotten. */
export const KEEP_ALIVE_MS = 15_000;

/**
 * Connects to the address that accepts first (RFC 8305). Node.js aborts each attempt when it begins the next one, so
 * a slow handshake never wins against a dead address that follows it. Here the attempts run in parallel.
 */
export function dial(addresses: readonly LookupAddress[], port: number, signal: AbortSignal): Promise<Socket> {
  return new Promise((resolve, reject) => {
    signal.throwIfAborted();
    const untried = alternateFamilies(addresses);
    const attempts = new Set<Socket>();
    const stop = (): void => {
      clearInterval(timer);
      signal.removeEventListener('abort', abort);
      for (const socket of attempts) socket.destroy();
    };
    const fail = (error: unknown): void => {
      stop();
      reject(error);
    };
    const abort = (): void => fail(signal.reason);
    const tryNext = (): void => {
      const host = untried.shift();
      if (host === undefined) return;
      const socket = connect({ host, port, noDelay: true, keepAlive: true, keepAliveInitialDelay: KEEP_ALIVE_MS });
      attempts.add(socket);
      socket.once('connect', () => {
        attempts.delete(socket);
        stop();
        resolve(socket);
      });
      socket.on('error', (error) => {
        if (!attempts.delete(socket)) return;
        tryNext();
        if (attempts.size === 0) fail(error);
      });
    };
    const timer = setInterval(tryNext, NEXT_ATTEMPT_MS);
    signal.addEventListener('abort', abort);
    tryNext();
  });
}

function alternateFamilies(addresses: readonly LookupAddress[]): string[] {
  const preferred = addresses.filter(({ family }) => family === addresses[0]?.family);
  const others = addresses.filter((address) => !preferred.includes(address));
  return addresses.flatMap((_, index) => [preferred[index], others[index]]).flatMap((each) => each?.address ?? []);
}
