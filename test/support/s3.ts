import { once } from 'node:events';
import { createServer, type IncomingMessage, request, type ServerResponse } from 'node:http';
import { join } from 'node:path';
import { S3 } from '@aws-sdk/client-s3';
import { inject, vi } from 'vitest';
import { Metrics } from '../../src/common/metrics.ts';
import type { Config } from '../../src/settings/schema.ts';
import { BucketFiles } from '../../src/storage/bucket.ts';
import { atEnd, freePort, start, temporaryDirectory } from './resources.ts';

const BUCKET = 'larder-tests';
const KEYS = { accessKeyId: 'larder', secretAccessKey: 'secret-of-the-bucket' };
const ENV = {
  AWS_ACCESS_KEY_ID: KEYS.accessKeyId,
  AWS_SECRET_ACCESS_KEY: KEYS.secretAccessKey,
  AWS_EC2_METADATA_DISABLED: 'true',
};

export const S3_DEFAULTS: Omit<Config['s3'], 'endpoint'> = {
  bucket: BUCKET,
  prefix: '',
  region: null,
  pathStyle: null,
  accessKeyId: null,
  secretAccessKey: null,
  secretAccessKeyFile: null,
  redirect: false,
  cache: 0,
};

/** Answers in place of the server, or calls `next`. */
export type Fault = (req: IncomingMessage, res: ServerResponse, next: () => void) => void;

export interface TestS3 {
  /** For `s3` in the configuration. Add a `prefix` for a store of its own. */
  readonly settings: { readonly bucket: string; readonly endpoint: string };
  readonly env: typeof ENV;
  /** Such as `GET state/seal.json` or `LIST providers/`, with the prefix. May be emptied. */
  readonly requests: string[];
  /** Counts the requests that contain a text or match a pattern. */
  count(pattern?: string | RegExp): number;
  /** Gives matching requests to a fault until the end of the test. Returns what ends that earlier. */
  on(pattern: string | RegExp, fault: Fault, times?: number): () => void;
  breakConnections(): void;
  /** Opens the bucket past the log and the faults, unless `endpoint` is given. */
  open(settings?: Partial<Config['s3']>): BucketFiles;
}

/** Answers with an error of S3. */
export function s3Error(status: number, code: string, message = code): Fault {
  const body = `<Error><Code>${code}</Code><Message>${message}</Message></Error>`;
  return (_req, res) => void res.writeHead(status, { 'content-type': 'application/xml' }).end(body);
}

/** Closes the connection without an answer. */
export const unreachable: Fault = (req) => void req.socket.destroy();

/** Starts MinIO with a bucket, behind a proxy that logs requests, until the end of the test or the test file. */
export async function startS3(): Promise<TestS3> {
  for (const [name, value] of Object.entries(ENV)) vi.stubEnv(name, value);
  const direct = `http://127.0.0.1:${await freePort()}`;
  if (!inject('missing').includes('minio')) await startMinio(direct);

  const requests: string[] = [];
  const faults = new Set<{ pattern: string | RegExp; fault: Fault; times: number }>();
  const proxy = createServer({ keepAliveTimeout: 600_000 }, (req, res) => {
    const line = describe(req);
    requests.push(line);
    const rule = [...faults].find(({ pattern, times }) => times > 0 && matches(line, pattern));
    if (!rule) return forward(direct, req, res);
    rule.times -= 1;
    rule.fault(req, res, () => forward(direct, req, res));
  });
  const port = await freePort();
  await once(proxy.listen(port, '127.0.0.1'), 'listening');
  atEnd(() => proxy.close().closeAllConnections());

  return {
    settings: { bucket: BUCKET, endpoint: `http://127.0.0.1:${port}` },
    env: ENV,
    requests,
    count: (pattern = '') => requests.filter((line) => matches(line, pattern)).length,
    on(pattern, fault, times = Number.POSITIVE_INFINITY) {
      const rule = { pattern, fault, times };
      const end = (): void => void faults.delete(rule);
      faults.add(rule);
      atEnd(end);
      return end;
    },
    breakConnections: () => proxy.closeAllConnections(),
    open: (settings) =>
      new BucketFiles(settings?.bucket ?? BUCKET, { ...S3_DEFAULTS, endpoint: direct, ...settings }, new Metrics()),
  };
}

async function startMinio(endpoint: string): Promise<void> {
  const home = temporaryDirectory();
  const env = {
    PATH: process.env['PATH'],
    HOME: home,
    MINIO_ROOT_USER: KEYS.accessKeyId,
    MINIO_ROOT_PASSWORD: KEYS.secretAccessKey,
    MINIO_UPDATE: 'off',
    MINIO_BROWSER: 'off',
  };
  const server = start('minio', ['server', '--quiet', '--address', new URL(endpoint).host, join(home, 'data')], {
    env,
  });
  const client = new S3({
    endpoint,
    region: 'us-east-1',
    forcePathStyle: true,
    credentials: { ...KEYS },
    maxAttempts: 1,
  });
  try {
    await vi.waitFor(() => client.createBucket({ Bucket: BUCKET }), { timeout: 25_000, interval: 100 });
  } catch (cause) {
    throw new Error(`minio does not start:\n${server.output()}`, { cause });
  } finally {
    client.destroy();
  }
}

/** Uses `pipe`, because `pipeline` costs the soak test about a tenth of its CPU time. */
function forward(endpoint: string, req: IncomingMessage, res: ServerResponse): void {
  if (res.destroyed) return;
  const sent = request(endpoint, { path: req.url, method: req.method, headers: req.headers }, (answer) => {
    answer.on('error', () => res.destroy()).pipe(res.writeHead(answer.statusCode ?? 502, answer.headers));
  });
  sent.on('error', () => res.destroy());
  res.on('close', () => {
    if (!res.writableFinished) sent.destroy();
  });
  req.pipe(sent);
}

function describe({ method, url = '' }: IncomingMessage): string {
  const { pathname, searchParams } = new URL(url, 'http://localhost');
  if (searchParams.has('list-type')) return `LIST ${searchParams.get('prefix') ?? ''}`;
  return `${method} ${decodeURIComponent(pathname).replace(`/${BUCKET}/`, '')}`;
}

function matches(line: string, pattern: string | RegExp): boolean {
  return typeof pattern === 'string' ? line.includes(pattern) : pattern.test(line);
}
