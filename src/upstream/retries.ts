import { setTimeout as delay } from 'node:timers/promises';
import {
  type CircuitBreakerPolicy,
  circuitBreaker,
  handleWhen,
  isBrokenCircuitError,
  SamplingBreaker,
} from 'cockatiel';
import { LRUCache } from 'lru-cache';
import { hasCode, LarderError } from '../errors.ts';
import { isHostDown } from './failures.ts';
import { openCircuits } from './metrics.ts';

const MAX_ATTEMPTS = 3;
const PAUSE_MS = 5_000;

/** Calls a function up to three times while its errors may pass. Waits for as long as the host asks, within reason. */
export async function retry<T>(attempt: () => Promise<T>, longestWaitMs: number, signal: AbortSignal): Promise<T> {
  for (let attempts = 1; ; attempts += 1) {
    try {
      return await attempt();
    } catch (error) {
      if (!hasCode(error, 'UPSTREAM_UNREACHABLE') || attempts === MAX_ATTEMPTS) throw error;
      const waitMs = error.retryAfter ? error.retryAfter * 1_000 : 100 * 2 ** attempts;
      if (waitMs > longestWaitMs) throw error;
      await delay(waitMs, undefined, { signal }).catch(() => Promise.reject(error));
    }
  }
}

/** Stops requests to a host for five seconds when most of the last ten seconds, and at least three, got no answer. */
export class Circuits {
  private readonly byOrigin = new LRUCache<string, CircuitBreakerPolicy>({ max: 1_000 });

  /** @throws UPSTREAM_UNREACHABLE with the last reason, while the host is not asked */
  async execute<T>(registry: string, { origin, host }: URL, send: () => Promise<T>, signal: AbortSignal): Promise<T> {
    const circuit = this.byOrigin.get(origin) ?? createCircuit(registry);
    this.byOrigin.set(origin, circuit);
    try {
      return await circuit.execute(send, signal);
    } catch (error) {
      if (!isBrokenCircuitError(error)) throw error;
      const last = (circuit.lastFailure as { error?: LarderError } | undefined)?.error;
      const said = `${last?.message ?? `${host} cannot be reached`}; it is asked again in a few seconds`;
      throw new LarderError('UPSTREAM_UNREACHABLE', said, { hint: last?.hint });
    }
  }
}

function createCircuit(registry: string): CircuitBreakerPolicy {
  const circuit = circuitBreaker(handleWhen(isHostDown), {
    halfOpenAfter: PAUSE_MS,
    breaker: new SamplingBreaker({ threshold: 0.5, duration: 10_000, minimumRps: 0.3 }),
  });
  const open = openCircuits.labels(registry);
  open.inc(0);
  circuit.onBreak(() => {
    open.inc();
    setTimeout(() => open.dec(), PAUSE_MS).unref();
  });
  return circuit;
}
