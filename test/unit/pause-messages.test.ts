/** What `doctor` and `warm` print during a pause and after it. */
import { expect, onTestFinished, test, vi } from 'vitest';
import { JobProgress } from '../../src/cli/output/job-progress.ts';
import type { Job } from '../../src/jobs/jobs.ts';
import { examine } from '../../src/upstream/doctor/examination.ts';
import { ANONYMOUS } from '../../src/upstream/health/identity.ts';
import { pauseError } from '../../src/upstream/health/pause.ts';

test('doctor names the command that ends a pause, and does not blame the firewall', async () => {
  const error = pauseError('registry.example.test', { until: Date.now() + 60_000, identity: ANONYMOUS, status: 429 });
  const [check] = await examine({ subject: 'registry', steps: [['discovery', () => Promise.reject(error)]] });
  expect(check?.detail).toMatch(/without credentials; wait until then, or end the pause with larder resume$/);
});

test('warm counts an item once, also if it has another name when it is tried again', () => {
  const printed = vi.spyOn(console, 'error').mockImplementation(() => {});
  onTestFinished(() => printed.mockRestore());
  const progress = new JobProgress(true);
  for (const item of [
    { item: 'acme/dns', state: 'failed' },
    { item: 'acme/dns 1.0.0 linux_amd64', state: 'stored' },
  ])
    progress.update({ operation: 'warm', state: 'running', clients: ['tofu'], items: [item] } as Job);
  expect(printed.mock.calls.flat()).toEqual(['[1/1] acme/dns: failed', '[1/1] acme/dns 1.0.0 linux_amd64: downloaded']);
});
