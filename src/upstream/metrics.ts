import { Counter, Gauge, Histogram } from 'prom-client';
import { hasCode } from '../errors.ts';

// `host` is the configured registry, also for the hosts of its files, so that answers cannot add labels.
export const upstreamSeconds = new Histogram({
  name: 'larder_upstream_seconds',
  help: 'From a request for a registry to the headers of its answer. Each attempt counts.',
  labelNames: ['host'],
});
export const receivedBytes = new Counter({
  name: 'larder_upstream_received_bytes_total',
  help: 'Of documents and archives. What git fetches and what is passed on is not counted.',
  labelNames: ['host'],
});
const failures = new Counter({
  name: 'larder_upstream_failures_total',
  help: 'Requests that failed after all retries. reason: connection, timeout, busy (429), failing (5xx), refused or invalid.',
  labelNames: ['host', 'reason'],
});
export const troubledHosts = new Gauge({
  name: 'larder_circuit_open',
  help: 'How many hosts of a registry are slow, silent or failing. No client waits for them for what is known.',
  labelNames: ['host'],
});
const waitingByHost = new Gauge({
  name: 'larder_upstream_requests_waiting',
  help: 'Requests for a registry that wait for their turn. Only downloads do.',
  labelNames: ['host'],
});
const waiting = new Gauge({ name: 'larder_downloads_waiting', help: 'Downloads that limits.downloads holds back.' });

export function countWaiting(host: string, change: 1 | -1): void {
  waitingByHost.inc({ host }, change);
  waiting.inc(change);
}

/** Counts an error, if it is the fault of the upstream. */
export function countFailure(host: string, error: unknown): void {
  const reason = reasonOf(error);
  if (reason) failures.inc({ host, reason });
}

function reasonOf(error: unknown): string | undefined {
  if (hasCode(error, 'UPSTREAM_REFUSED')) return 'refused';
  if (hasCode(error, 'UPSTREAM_INVALID')) return 'invalid';
  if (!hasCode(error, 'UPSTREAM_UNREACHABLE')) return undefined;
  if (error.answer) return error.answer.status >= 500 ? 'failing' : 'busy';
  return error.connection?.isTimeout ? 'timeout' : 'connection';
}
