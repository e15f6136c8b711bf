import { expect, test } from 'vitest';
import { guessName, readWarmList } from '../../src/terraform/warm-list.ts';

const read = (text: string) => readWarmList({ path: 'list', text });

test.for([
  'providers:\n  - source: acme/widget\n    version: 1.10\nmodules:\n  - corp.example:8443/acme/net/aws//edge@~> 2.0',
  '{"providers": ["acme/widget@1.10"], "modules": ["corp.example:8443/acme/net/aws//edge ~> 2.0"]}',
  '\uFEFF# Ours\racme/widget@1.10 # why: for tests\r\n\ncorp.example:8443/acme/net/aws//edge @~> 2.0',
])('each form of a list says the same: %j', (text) => {
  expect(read(text)).toMatchObject({
    entries: [
      { kind: 'providers', text: 'acme/widget 1.10' },
      { kind: 'modules', text: 'corp.example:8443/acme/net/aws//edge ~> 2.0' },
    ],
    problems: [],
  });
});

test.for([
  'acme/widget\nwidget',
  'providers: [acme/widget]\nmodule: []',
  'providers: [acme/widget]\nplatforms: [linux]',
])('a mistake is named with its line, and the rest counts: %j', (text) => {
  expect(read(text)).toMatchObject({ entries: [{ text: 'acme/widget' }], problems: [{ line: 2 }] });
});

test.for([
  ['acme/widget@1.0.0', 'list.txt'],
  ['provider "registry.example/acme/widget" {\n}', '.terraform.lock.hcl'],
  ['provider "widget" {\n}', 'main.tf'],
  ['[env]\nTOKEN = "a"', 'mise.toml'],
  ['plugin "aws" {\n}', '.tflint.hcl'],
  ['{"terraform": {}}', 'main.tf.json'],
] as const)('standard input is told by what it holds: %j', ([text, name]) => {
  expect(guessName(text)).toBe(name);
});
