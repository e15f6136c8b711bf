import { statfs } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { Router } from 'express';
import { collectDefaultMetrics } from 'prom-client';
import type { Background } from '../common/background.ts';
import type { Metrics } from '../common/metrics.ts';
import type { Config } from '../settings/schema.ts';
import type { StateStore } from '../storage/state-store.ts';

const MEASURE_EVERY_MS = 2_000;

/** Serves the liveness probe, the readiness probe and the metrics. */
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
    // A bucket outage affects all replicas, and they can still serve without it, so it does not fail the probe.
    if (problem && s3.bucket && !isClosing) return void res.json({ ...ready, warnings: [problem] });
    res.status(problem ? 503 : 200).json(problem ? { status: 'unavailable', reasons: [problem] } : ready);
  });
  router.get('/metrics', async (_req, res) => {
    // The metrics of Node.js cost time, so they are collected only on demand.
    if (!registry.getSingleMetric('nodejs_version_info')) collectDefaultMetrics({ register: registry });
    sealed.set(Number(isSealed()));
    res.type(registry.contentType).send(await registry.metrics());
  });

  /** Makes `/readyz` fail. If a load balancer has polled it recently, waits `listen.drainDelay` for it to notice. */
  const leave = async () => {
    isClosing = true;
    if (performance.now() - askedAt < 30_000) await delay(listen.drainDelay ?? 0);
  };
  return { router, leave };
}
