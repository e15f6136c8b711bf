import { createHash, randomBytes, randomUUID } from 'node:crypto';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, vi } from 'vitest';
import * as z from 'zod';
import { Metrics } from '../../../src/common/metrics.ts';
import { CachedBucket } from '../../../src/storage/cached-bucket.ts';
import { computeSha256, type Files } from '../../../src/storage/files.ts';
import { silentLogger } from '../../support/parts.ts';
import { atEnd, temporaryDirectory, testWith } from '../../support/resources.ts';
import { type Fault, S3_DEFAULTS, s3Error, startS3, unreachable } from '../../support/s3.ts';
import { openStore } from '../../support/state.ts';

const test = testWith('minio');

const s3 = await startS3();
const bucket = s3.open(s3.settings);

test('the region is that of the settings, else AWS_REGION, also beside an endpoint', async () => {
  const regions: unknown[] = [];
  s3.on('region', (req, _res, next) => {
    regions.push(req.headers.authorization?.split('/')[2]);
    next();
  });
  vi.stubEnv('AWS_REGION', 'eu-west-3');
  atEnd(() => vi.stubEnv('AWS_REGION', undefined));
  await s3.open(s3.settings).readText('region');
  await s3.open({ ...s3.settings, region: 'garage' }).readText('region');
  expect(regions).toEqual(['eu-west-3', 'garage']);
});

test('pathStyle says where the name of the bucket goes', async () => {
  const link = (pathStyle: boolean | null): Promise<unknown> =>
    s3.open({ endpoint: 'https://s3.example.test', redirect: true, pathStyle }).link('a');
  expect(await link(null)).toContain('https://s3.example.test/larder-tests/a?');
  expect(await link(false)).toContain('https://larder-tests.s3.example.test/a?');
});

test('keys in the settings come before the environment, and their file may change', async () => {
  const secretAccessKeyFile = join(temporaryDirectory(), 'key');
  writeFileSync(secretAccessKeyFile, 'wrong');
  const files = s3.open({ accessKeyId: s3.env.AWS_ACCESS_KEY_ID, secretAccessKeyFile });
  await expect(files.readText('keys')).rejects.toThrow('SignatureDoesNotMatch');
  writeFileSync(secretAccessKeyFile, `${s3.env.AWS_SECRET_ACCESS_KEY}\r\n`);
  await expect.poll(() => files.readText('keys')).toBeUndefined();
  const unknown = s3.open({ accessKeyId: 'nobody', secretAccessKey: 'any' });
  await expect(unknown.readText('keys')).rejects.toThrow('InvalidAccessKeyId');
});

test('a conflict is tried again, and no write needs a condition', async () => {
  s3.on('PUT conflict', s3Error(409, 'ConditionalRequestConflict'), 1);
  s3.on('PUT', (req, res, next) => {
    if (req.headers['if-none-match'] || req.headers['if-match']) s3Error(501, 'NotImplemented')(req, res, next);
    else next();
  });
  expect(await bucket.createText('conflict', '1')).toBe('1');
  const state = openStore(bucket).follow({ path: 'conflict', schema: z.number(), initial: 0 });
  expect(await state.update((count) => count + 1)).toBe(2);
});

test("an error has the bucket's own reason, and a refusal is not absence", async () => {
  s3.on('refused', s3Error(403, 'AccessDenied', 'no policy allows kms:Decrypt'));
  await expect(bucket.readText('refused')).rejects.toMatchObject({
    message: 'the bucket larder-tests failed: AccessDenied',
    hint: expect.stringContaining('s3:ListBucket'),
    cause: { message: 'no policy allows kms:Decrypt' },
  });
  await expect(bucket.size('refused')).rejects.toThrow('status 403');
});

test('a body that stalls ends: a text fails, and an archive goes on with another request', async () => {
  const { path, sha256, text } = await put();
  const stall: Fault = (_req, res) =>
    void res.writeHead(200, { 'content-length': text.length }).write(text.slice(0, 9));
  s3.on('GET stalled', stall);
  s3.on(`GET ${path}`, stall, 1);
  const file = await bucket.open(path);
  await Promise.all([
    expect(s3.open(s3.settings).readText('stalled')).rejects.toThrow('its answer stalled'),
    expect(file && computeSha256(file)).resolves.toBe(sha256),
  ]);
});

test('a bucket that is down is only probed until it is back', async () => {
  const files = s3.open({ ...s3.settings, prefix: 'down', redirect: true });
  const repair = s3.on('down/', s3Error(503, 'ServiceUnavailable'));
  await expect(files.readText('first')).rejects.toThrow('ServiceUnavailable');
  await expect(files.readText('second')).rejects.toThrow('ServiceUnavailable');
  expect(s3.count('down/second')).toBe(0);
  expect(await files.link('second')).toBeUndefined();
  repair();
  await expect.poll(() => files.readText('second')).toBeUndefined();
});

describe('local copies', () => {
  /** Has room for two files of `put`. */
  function open(directory = temporaryDirectory(), scratch = temporaryDirectory()): CachedBucket {
    const logger = silentLogger();
    const settings = { ...S3_DEFAULTS, ...s3.settings, cache: 2_500 };
    return new CachedBucket(settings.bucket, settings, directory, scratch, logger, new Metrics());
  }

  /** Checks the bytes of a file. Returns how often the bucket has sent it. */
  async function read(files: Files, { path, sha256 }: Sample): Promise<number> {
    const file = await files.open(path, sha256);
    expect(file && (await computeSha256(file))).toBe(sha256);
    await file?.close();
    return s3.count(`GET ${path}`);
  }

  test('are made once, survive a restart, and make room by their last use', async () => {
    const directory = temporaryDirectory();
    const files = open(directory);
    const [a, b, c, large] = await Promise.all([put(), put(), put(), put(3_000)]);
    expect(await Promise.all([read(files, a), read(files, a), read(files, a)])).toEqual([1, 1, 1]);
    for (const sample of [b, a, c, large]) expect(await read(files, sample)).toBe(1);
    await expect.poll(() => readdirSync(directory).sort()).toEqual([a.sha256, c.sha256].sort());
    expect(await read(open(directory), a)).toBe(1);
  });

  test('are replaced when they are damaged or removed', async () => {
    const directory = temporaryDirectory();
    const sample = await put();
    const copy = join(directory, sample.sha256);
    writeFileSync(copy, 'x'.repeat(sample.text.length));
    const files = open(directory);
    expect(await read(files, sample)).toBe(1);
    writeFileSync(copy, '');
    expect(await read(files, sample)).toBe(2);
    rmSync(copy);
    expect(await read(files, sample)).toBe(3);
    expect(await read(files, sample)).toBe(3);
  });

  test('never stand for other bytes', async () => {
    const [files, first, second] = [open(), await put(), await put()];
    await read(files, first);
    expect(await files.open(first.path, second.sha256)).toBeUndefined();
    await bucket.writeText(first.path, second.text);
    await read(files, { ...second, path: first.path });
  });

  test('are not needed when the disk fails', async () => {
    await read(open(temporaryDirectory(), join(temporaryDirectory(), 'missing')), await put());
  });

  test('are kept when the upload fails', async () => {
    const [files, sample] = [open(), await put()];
    const file = join(temporaryDirectory(), 'file');
    writeFileSync(file, sample.text);
    s3.on(sample.path, unreachable);
    await expect(files.add(file, sample.path)).rejects.toMatchObject({ code: 'STORAGE' });
    expect(await read(files, sample)).toBe(0);
  });
});

type Sample = Readonly<{ path: string; text: string; sha256: string }>;

/** Puts a new file into the bucket. */
async function put(bytes = 1_000): Promise<Sample> {
  const [path, text] = [randomUUID(), randomBytes(bytes / 2).toString('hex')];
  await bucket.writeText(path, text);
  return { path, text, sha256: createHash('sha256').update(text).digest('hex') };
}
