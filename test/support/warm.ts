import { expect } from 'vitest';
import type { Job } from '../../src/jobs/jobs.ts';
import type { Needs } from '../../src/terraform/needs.ts';
import { LARDER_ADMIN_TOKEN, type Larder } from './larder.ts';

/** Waits until a job has ended, as its events tell. Returns it with the state of each item. */
export async function end(larder: Larder, id: string) {
  const headers = { authorization: `Bearer ${LARDER_ADMIN_TOKEN}` };
  const { body } = await larder.get(`/admin/jobs/${id}/events`, { headers });
  const job: Job = await larder.admin('GET', `/jobs/${id}`);
  const events = Array.from(`${body}`.matchAll(/^data: (.*)$/gm), ([, data = '']) => JSON.parse(data));
  for (const { item, subject, state, reason } of job.items)
    expect(events).toContainEqual({ item, subject, state, reason });
  return { ...job, states: Object.fromEntries(job.items.map(({ item, state }) => [item, state])) };
}

export async function warm(larder: Larder, request: Needs) {
  return end(larder, (await larder.admin('POST', '/warm', request)).job);
}

/** Writes calls of modules in native syntax. */
export const calls = (...sources: string[]) =>
  sources
    .map((source, index) => {
      const version = source.startsWith('.') ? '' : 'version = "~> 1.0"';
      return `module "m${index}" {\n  source = "${source}"\n  ${version}\n}\n`;
    })
    .join('');

/** Writes required providers in JSON syntax. */
export const need = (providers: Record<string, string>) => {
  const entries = Object.entries(providers).map(([type, version]) => {
    return [type, { source: `registry.terraform.io/acme/${type}`, version }];
  });
  return JSON.stringify({ terraform: { required_providers: Object.fromEntries(entries) } });
};
