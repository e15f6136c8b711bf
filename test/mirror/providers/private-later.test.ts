import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { startInProcess } from '../../support/in-process.ts';
import { LARDER_ADMIN_TOKEN } from '../../support/larder.ts';
import { restartWith, statusOf, withNamespaces } from '../../support/only-copy-table.ts';
import { writeRelease } from '../../support/own-providers.ts';
import { startRegistry } from '../../support/registry.ts';

test('a provider that became private after an inner mirror cached it stays private there after a restart', async () => {
  const registry = await startRegistry();
  const namespace = 'larder.corp.example/acme';
  const outer = await startInProcess({
    registry,
    config: { providers: { namespaces: { [namespace]: { anonymous: 'read' } } } },
  });
  await outer.command(['publish', namespace, writeRelease('widget', { platforms: ['linux_amd64'] }).directory]);
  const upstream = {
    url: `${outer.url}/registry/larder.corp.example/`,
    ca: join(inject('identity'), 'ca.pem'),
    privateNetwork: true,
    credentials: { token: LARDER_ADMIN_TOKEN },
  };
  const config = { upstreams: { hosts: { 'larder.corp.example': upstream } }, freshness: { versions: '0s' } };
  const inner = await startInProcess({ registry, config });
  const archive = `/providers/${namespace}/widget/terraform-provider-widget_1.0.0_linux_amd64.zip`;
  const { status, body } = await inner.get(archive);
  expect(status, `${body}`).toBe(200);
  await inner.stored(1);

  await restartWith(outer, withNamespaces(namespace));
  await expect.poll(() => statusOf(inner, `${namespace}/widget`)).toBe(401);
  await inner.restart();
  expect((await inner.get(archive)).status).toBe(401);
});
