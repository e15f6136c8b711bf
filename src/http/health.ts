import { statfs } from 'node:fs/promises';
import { setTimeout as delay } from 'node:timers/promises';
import { Router } from 'express';
import { collectDefaultMetrics, register } from 'prom-client';
import type { Config } from '../config.ts';
import { explain } from '../errors.ts';
import type { Logger } from '../logger.ts';
import { freeDisk, sealed } from '../metrics.ts';
import type { Files } from '../storage/files.ts';
import { storeUp } from '../storage/metrics.ts';

const CHECK_EVERY_MS = 2_000;
/** A disk may be this slow while large archives are written. */
const LONGEST_CHECK_MS = 30_000;

/** What machines ask: whether the mirror is alive, whether it should get requests, and its metrics. */
export function health(files: Files, { data, s3, listen }: Config, isSealed: () => boolean, logger: Logger) {
  let checked: { at: number; problem?: string | undefined } = { at: performance.now() };
  let askedAt = Number.NEGATIVE_INFINITY;
  let isClosing = false;
  const check = async () => {
    // Only reads, because a mirror that cannot write still serves what is stored.
    const problem = await files.readText('state/probe').then(
      () => undefined,
      (error) => {
        if (!checked.problem) logger.error('the store cannot be read', { error });
        return explain(error);
      },
    );
    if (checked.problem && !problem) logger.info('the store can be read again');
    await statfs(data).then(
      ({ bavail, bsize }) => freeDisk.set(bavail * bsize),
      () => {},
    );
    checked = { at: performance.now(), problem };
    setTimeout(check, CHECK_EVERY_MS).unref();
  };
  check();
  const findProblem = (): string | undefined =>
    performance.now() - checked.at > LONGEST_CHECK_MS ? 'the store does not answer' : checked.problem;

  const router = Router();
  router.get('/healthz', (_req, res) => void res.json({ status: 'ok' }));
  router.get('/readyz', (_req, res) => {
    askedAt = performance.now();
    const problem = isClosing ? 'the mirror is shutting down' : findProblem();
    const ready = { status: 'ready', ...(isSealed() && { sealed: true }) };
    // A bucket is down for all replicas at once, and each of them still serves without it.
    if (problem && s3.bucket && !isClosing) return void res.json({ ...ready, warnings: [problem] });
    res.status(problem ? 503 : 200).json(problem ? { status: 'unavailable', reasons: [problem] } : ready);
  });
  router.get('/metrics', async (_req, res) => {
    if (!register.getSingleMetric('nodejs_version_info')) collectDefaultMetrics(); // they cost time, so only on demand
    storeUp.set(Number(!findProblem()));
    sealed.set(Number(isSealed()));
    res.type(register.contentType).send(await register.metrics());
  });

  /** Sends load balancers away. Resolves when they had time to leave; at once when none has asked lately. */
  const leave = async () => {
    isClosing = true;
    if (performance.now() - askedAt < 30_000) await delay(listen.drainDelay ?? 0);
  };
  return { router, leave };
}
