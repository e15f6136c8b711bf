import { statfs } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { Router } from 'express';
import { collectDefaultMetrics } from 'prom-client';
import type { Background } from '../common/background.ts';
import type { Metrics } from '../common/metrics.ts';
import type { Config } from '../settings/schema.ts';
import type { StateStore } from '../storage/state-store.ts';

const MEASURE_EVERY_MS = 2_000;

/** What machines ask: whether the mirror is alive, whether it should get requests, and its metrics. */
export function health(
  store: StateStore,
  { data, s3, listen }: Config,
  isSealed: () => boolean,
  background: Background,
  { registry, freeDisk, sealed }: Metrics,
) {
  let askedAt = Number.NEGATIVE_INFINITY;
  let isClosing = false;
  const measure = async (): Promise<void> => {
    const { bavail, bsize } = await statfs(data);
    freeDisk.set(bavail * bsize);
  };
  background.every('measuring the free disk', MEASURE_EVERY_MS, measure, 0);

  const router = Router();
  router.get('/healthz', (_req, res) => void res.json({ status: 'ok' }));
  router.get('/readyz', (_req, res) => {
    askedAt = performance.now();
    const problem = isClosing ? 'the mirror is shutting down' : store.failure;
    const ready = { status: 'ready', ...(isSealed() && { sealed: true }) };
    // A bucket is down for all replicas at once, and each of them still serves without it.
    if (problem && s3.bucket && !isClosing) return void res.json({ ...ready, warnings: [problem] });
    res.status(problem ? 503 : 200).json(problem ? { status: 'unavailable', reasons: [problem] } : ready);
  });
  router.get('/metrics', async (_req, res) => {
    // The metrics of Node.js cost time, so they are collected only on demand.
    if (!registry.getSingleMetric('nodejs_version_info')) collectDefaultMetrics({ register: registry });
    sealed.set(Number(isSealed()));
    res.type(registry.contentType).send(await registry.metrics());
  });

  /** Sends load balancers away. Resolves when they had time to leave; at once when none has asked lately. */
  const leave = async () => {
    isClosing = true;
    if (performance.now() - askedAt < 30_000) await delay(listen.drainDelay ?? 0);
  };
  return { router, leave };
}
