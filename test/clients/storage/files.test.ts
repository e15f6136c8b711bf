import { describe, expect } from 'vitest';
import { addLarge, LARGE, testFiles } from '../../support/files-table.ts';
import { testWith } from '../../support/resources.ts';
import { startS3 } from '../../support/s3.ts';

const test = testWith('minio');

const s3 = await startS3();
const inBucket = s3.open({ ...s3.settings, prefix: 'some/where' });

describe('files in a bucket', () => testFiles(test, inBucket));

test('reading from a bucket goes on when the connection breaks', async () => {
  await addLarge(inBucket, 'broken');
  const file = await inBucket.open('broken');
  let length = 0;
  for await (const chunk of file?.read() ?? []) {
    expect(LARGE.subarray(length, length + chunk.length).equals(chunk)).toBe(true);
    if (length < 6_000_000 && length + chunk.length >= 6_000_000) s3.breakConnections();
    length += chunk.length;
  }
  expect(length).toBe(LARGE.length);
});

test('a bucket that cannot be used is named, with what to check', async () => {
  const missing = s3.open({ bucket: 'missing' });
  const error = { code: 'STORAGE', message: 'the bucket missing failed: NoSuchBucket' };
  await expect(missing.readText('x')).rejects.toMatchObject({ ...error, hint: expect.stringContaining('s3.bucket') });
});
