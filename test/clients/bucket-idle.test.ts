import { hash } from 'node:crypto';
import { setTimeout as delay } from 'node:timers/promises';
import { expect } from 'vitest';
import { startLarder } from '../support/larder.ts';
import { startRegistry } from '../support/registry.ts';
import { testWith } from '../support/resources.ts';
import { s3Error, startS3 } from '../support/s3.ts';

const test = testWith('minio');

const registry = await startRegistry();
const s3 = await startS3();

test('an idle replica sends its bucket at most 130 requests a minute, reads no file again, and outlasts a slow request', async () => {
  const files = s3.open();
  const tokens = Array.from({ length: 1_000 }, (_, index) => {
    const times = { createdAt: '2025-01-01T00:00:00Z', expiresAt: '2999-01-01T00:00:00Z' };
    return {
      id: `${index}`,
      sha256: hash('sha256', `larder_${index}`),
      name: `ci-${index}`,
      roles: ['read'],
      ...times,
    };
  });
  await files.writeText('state/tokens.json', JSON.stringify(tokens));
  await files.writeText('state/blocks.json', '[]');
  await files.writeText('catalog/changes.json', '{}');
  const larder = await startLarder({ registry, env: s3.env, config: { s3: s3.settings, cooldown: '7d' } });
  await larder.admin('GET', '/status'); // waits for the scan at the start
  // The first poll reads what the start has written. It is over when the second one begins.
  const countPolls = () => s3.count(/^LIST state\/$/);
  const polls = countPolls();
  await expect.poll(countPolls).toBeGreaterThanOrEqual(polls + 2);

  const sent: string[] = [];
  s3.on('GET ', (req, res, next) => {
    res.on('finish', () => res.statusCode === 200 && sent.push(`${req.url}`));
    next();
  });
  const [before, startedAt] = [s3.requests.length, performance.now()];
  await delay(10_000);
  const requests = s3.requests.slice(before);
  const minutes = (performance.now() - startedAt) / 60_000;
  // Each kind of request may be at both ends of the time.
  expect((requests.length - new Set(requests).size) / minutes, requests.join('\n')).toBeLessThanOrEqual(130);
  expect([...new Set(requests)].sort()).toEqual([
    'GET catalog/changes.json',
    'LIST state/',
    'LIST state/jobs/running/',
  ]);
  expect(sent).toEqual([]);

  // As a replica of 0.3 writes it: without a notice.
  await files.writeText('state/seal.json', '{"sealed":true}');
  await expect.poll(() => larder.admin('GET', '/seal')).toMatchObject({ sealed: true });
  expect(sent).toEqual([expect.stringContaining('state/seal.json')]);

  // Each of these operations meets another slow or throttled request.
  s3.on('PUT state/jobs/needs/', () => {}, 1);
  s3.on('PUT state/pins.json', s3Error(429, 'TooManyRequests'), 1);
  s3.on('PUT state/seal.json', s3Error(503, 'SlowDown'), 1);
  s3.on('GET state/blocks.json', (_req, res) => void res.writeHead(200, { 'content-length': 2 }).write('['), 1);
  const patterns = ['registry.terraform.io/acme/widget'];
  const answers = await Promise.all([
    larder.admin('POST', '/warm', { providers: patterns }),
    larder.admin('PUT', '/pins', { patterns }),
    larder.admin('PUT', '/seal', { sealed: false }),
    larder.admin('PUT', '/blocks', { patterns, reason: 'malware' }),
  ]);
  expect(answers).toMatchObject([{ job: expect.any(String) }, { patterns }, { sealed: false }, { blocks: [{}] }]);
});
