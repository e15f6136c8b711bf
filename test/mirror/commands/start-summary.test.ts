import { join } from 'node:path';
import { expect, inject, test } from 'vitest';
import { startInProcess } from '../../support/in-process.ts';
import { startRegistry } from '../../support/registry.ts';

const registry = await startRegistry();
registry.on(' releases.hashicorp.com/', (_req, res) =>
  res.writeHead(200, { 'content-type': 'application/json' }).end('{}'),
);
const clis = { 'releases.hashicorp.com': { ca: join(inject('identity'), 'ca.pem') } };
const config = { access: { anonymous: 'none' }, limits: { disk: '80G' }, clis };
const larder = await startInProcess({ registry, config });

test('the start says what the mirror runs with', () => {
  expect(larder.output()).toContain(`
  Address    127.0.0.1:${new URL(larder.url).port}, HTTPS with your certificate
  Readers    only clients with a token
  Store      ${larder.data}
  Limit      80 GB
  Redis      not used
`);
});

test('doctor lists failures last, each with a fix, and then counts the checks', async () => {
  const { output } = await larder.command(['doctor']);
  const lines = output.split('\n').filter((line) => line && !/^(?:larder:|Hosts to allow|Failed at:) /.test(line));
  const summary = lines.pop();
  const verdicts = lines.map((line) => line.split('  ')[0]);
  expect([...new Set(verdicts)]).toEqual(['ok', 'not checked', 'warning', 'failed']);
  const failed = lines.slice(verdicts.indexOf('failed'));
  for (const line of failed) expect(line).toMatch(/^failed .*; (?:check|set|try|have) /);
  expect(output).toMatch(/did not answer with versions of terraform; check the URL/);
  expect(summary).toMatch(new RegExp(`^${lines.length} checks: \\d+ ok, .*, ${failed.length} failed$`));
});

test('the start says that the set-up needs a token', () => {
  expect(larder.output()).toMatch(/export LARDER_TOKEN first\.\n\ncurl /);
});
