import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { loadConfig } from '../../src/cli/server/load-config.ts';
import { ALLOWANCES_FILE, Allowances } from '../../src/policy/rules/allowances.ts';
import { readRules } from '../../src/policy/rules/rules.ts';
import { MemoryFiles } from '../support/memory-files.ts';
import { temporaryDirectory } from '../support/resources.ts';
import { openStore } from '../support/state.ts';

const [TERRAFORM, TOFU] = ['registry.terraform.io', 'registry.opentofu.org'];
const WIDGET = { kind: 'provider', address: `${TERRAFORM}/acme/widget`, version: '1.2.0' } as const;

const file = join(temporaryDirectory(), 'larder.yaml');
writeFileSync(file, 'tools: { releases: [acme/deployer] }');
const rules = readRules(loadConfig(file, {}));

const open = (files = new MemoryFiles()) => new Allowances(rules, openStore(files).follow(ALLOWANCES_FILE));

test('only the named version of the named provider or module is let in', async () => {
  const allowances = open();
  await allowances.add([`${WIDGET.address} 1.2.0`, '*/Azure/net/aws@2.0.0-rc1'], undefined, 'ops');
  expect(allowances.covers(WIDGET)).toBe(true);
  expect(allowances.covers({ kind: 'module', address: `${TOFU}/azure/net/aws`, version: '2.0.0-rc1' })).toBe(true);
  for (const other of [
    { version: '1.2.1' },
    { version: '1.2.0-rc1' },
    { version: undefined },
    { address: `${TOFU}/acme/widget` },
    { kind: 'module', address: `${WIDGET.address}/aws` },
  ] as const)
    expect(allowances.covers({ ...WIDGET, ...other }), JSON.stringify(other)).toBe(false);
});

test('a * stands for the publisher of a CLI, or for GitHub, only where its CLI or a listed tool is named', () => {
  const hostsOf = (pattern: string) =>
    open()
      .expand(pattern)
      .map(({ address }) => address.split('/')[0])
      .sort();
  expect(hostsOf('*/acme/widget 1.2.0')).toEqual([TOFU, TERRAFORM]);
  expect(hostsOf('*/acme/net/aws 1.2.0')).toEqual([TOFU, TERRAFORM]);
  expect(hostsOf('*/Acme/deployer 1.2.0')).toEqual(['github.com', TOFU, TERRAFORM]);
  expect(hostsOf('*/opentofu/tofu 1.11.0')).toContain('get.opentofu.org');
});

test.for([
  ['*', 'does not name one version'],
  ['*/acme/widget', 'does not name one version'],
  ['*/acme/widget >= 1.2', 'does not name one version'],
  ['*/acme/* 1.2.0', 'does not name one version'],
  ['*/acme 1.2.0', 'does not name one version'],
  ['acme/widget 1.2.0', 'is not a pattern'],
  ['other.example.test/acme/widget 1.2.0', 'is not mirrored here'],
])('%s is refused, and so is what comes with it', async ([pattern = '', message]) => {
  const allowances = open();
  await expect(allowances.add([`${WIDGET.address} 1.2.0`, pattern], undefined, 'ops')).rejects.toThrow(message);
  expect(await allowances.list()).toEqual([]);
});

test('all spellings of a version are one entry, and one that is unknown takes nothing back', async () => {
  const allowances = open();
  await allowances.add(['*/acme/widget = 1.2'], 'first', 'ops');
  await allowances.add(['*/Acme/widget@1.2.0'], 'second', 'ops');
  await expect(allowances.remove(['*/acme/widget 1.2.0', '*/acme/other 1.0.0'])).rejects.toThrow('was not let in');
  expect(await allowances.list()).toMatchObject([{ pattern: '*/Acme/widget 1.2.0', reason: 'second', by: 'ops' }]);
  const isSame = allowances.watch();
  await allowances.remove(['*/acme/widget 1.2.0']);
  expect([allowances.covers(WIDGET), isSame()]).toEqual([false, false]);
});

test.for(['[{"pat', '{}', '[{"pattern": "*", "by": "ops", "at": "2026-01-01T00:00:00Z"}]'])(
  'the file %s lets nothing in, is reported as damaged, and stays',
  async (text) => {
    const files = new MemoryFiles();
    files.texts.set(ALLOWANCES_FILE.path, text);
    const allowances = open(files);
    await expect(allowances.list()).rejects.toThrow('state/allowed.json is damaged');
    await expect(allowances.add(['*/acme/widget 1.2.0'], undefined, 'ops')).rejects.toThrow('is damaged');
    expect([allowances.covers(WIDGET), files.texts.get(ALLOWANCES_FILE.path)]).toEqual([false, text]);
  },
);
