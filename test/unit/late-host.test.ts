import { expect, test } from 'vitest';
import type { Timing } from '../../src/common/timing.ts';
import { Host } from '../../src/upstream/health/host.ts';

test.each([
  ['late', Number.POSITIVE_INFINITY, 'files.example.test takes more than 0 s to answer'],
  ['silent', 0, 'files.example.test has sent nothing for at least 0 s'],
])('the error of a %s host says what Larder has seen', async (_state, silentMs, message) => {
  const url = new URL('https://files.example.test/SHA256SUMS');
  const host = new Host(url.host, { slowMs: 0, silentMs } as Timing, () => undefined);
  const request = { url, upstream: { hostname: url.host }, isDownload: false, probe: async () => {} };

  const trouble = await host.observe(request, async () => host.findTrouble('http'));

  expect(trouble?.error.message).toBe(message);
});
