/** What operators' scripts did with the process of 0.1. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { LARDER_ADMIN_TOKEN, MAIN, startLarder } from '../../support/larder.ts';
import { startRegistry } from '../../support/registry.ts';
import { start, temporaryDirectory } from '../../support/resources.ts';

const registry = await startRegistry();

test('a mirror that its settings seal stays sealed, also after SIGHUP', async () => {
  const sealed = await startLarder({ registry, config: { sealed: true } });
  process.kill(sealed.pid, 'SIGHUP');
  await expect(sealed.admin('PUT', '/seal', { sealed: false })).rejects.toThrow('409');
  expect((await sealed.get(`/providers/${registry.provider('acme/unasked')}/index.json`)).status).toBe(503);
  expect(registry.count('unasked')).toBe(0);
  expect((await sealed.get('/readyz')).json()).toMatchObject({ sealed: true });
});

test('commands trust --ca, and NODE_EXTRA_CA_CERTS beside SSL_CERT_FILE', async () => {
  const larder = await startLarder({ registry });
  const empty = join(temporaryDirectory(), 'none.pem');
  writeFileSync(empty, '');
  const ca = join(inject('identity'), 'ca.pem');
  const args = [MAIN, 'seal', '--status', '--server', larder.url, '--token', LARDER_ADMIN_TOKEN];
  for (const { exited, output } of [
    start(process.execPath, [...args, '--ca', ca], { env: {} }),
    start(process.execPath, args, { env: { NODE_EXTRA_CA_CERTS: ca, SSL_CERT_FILE: empty } }),
  ]) {
    expect(await exited, output()).toBe(1);
    expect(output()).toBe(`larder: working on the mirror at ${larder.url}\nnot sealed\n`);
  }
});
