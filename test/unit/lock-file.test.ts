import { expect, test } from 'vitest';
import { readLockFile } from '../../src/terraform/lock-file.ts';

const LOCK = `\uFEFF# generated
provider "registry.terraform.io/acme/widget" { 
  version = "1.0.0"
  hashes = ["h1:FrOpWuh2q5vyQkmu1mNewlXrXoBIxoOTA/oT4cQYiiU="]
}
provider "registry.opentofu.org/acme/widget" {
  version     = "1.0.0" /* } */
  constraints = "!= 0.9.0, >= 0.8.0"
  hashes = [
    "h1:a//b=", # first
    "zh:c",
  ]
}
provider "up.example.test:8443/my_corp/gadget" {
  version = "2.3.1-RC1" // comment
}
module "x" {}
provider "registry.terraform.io/acme/widget" {
  version = "2.0.0"
}
provider "registry.terraform.io/acme/v" {
  version = "v1.2.3"
}
provider "registry.terraform.io/acme/open" {
  version = "1.0.0"

provider "registry.terraform.io/acme/last" {
  version = "1.0.0"
<<<<<<< HEAD
  hashes  = []
}
`;

test.for(['\n', '\r\n'])('reads each provider of a lock file, and reports the rest with its line (%j)', (newline) => {
  const text = LOCK.replaceAll('\n', newline);
  const { entries, problems } = readLockFile(text);
  expect(entries.map((entry) => [`${entry.provider} ${entry.version}`, entry.constraints, entry.hashes])).toEqual([
    ['registry.terraform.io/acme/widget 1.0.0', '', ['h1:FrOpWuh2q5vyQkmu1mNewlXrXoBIxoOTA/oT4cQYiiU=']],
    ['registry.opentofu.org/acme/widget 1.0.0', '!= 0.9.0, >= 0.8.0', ['h1:a//b=', 'zh:c']],
    ['up.example.test:8443/my_corp/gadget 2.3.1-RC1', '', []],
    ['registry.terraform.io/acme/last 1.0.0', '', []],
  ]);
  expect(entries.map(({ start, end }) => text.slice(start, end).replace(/\s+/g, ' '))).toEqual([
    '["h1:FrOpWuh2q5vyQkmu1mNewlXrXoBIxoOTA/oT4cQYiiU="]',
    '[ "h1:a//b=", # first "zh:c", ]',
    '',
    '[]',
  ]);
  expect(text.slice(0, entries[2]?.end)).toMatch(/version = "2.3.1-RC1"$/);
  expect(problems).toEqual([
    { line: 17, message: 'module "x" is no provider' },
    { line: 18, message: 'registry.terraform.io/acme/widget is locked twice; the first entry counts' },
    { line: 21, message: 'provider "registry.terraform.io/acme/v": "v1.2.3" is not a version like 1.2.3' },
    { line: 24, message: 'provider "registry.terraform.io/acme/open" has no closing brace' },
    { line: 29, message: '"<<<<<<< HEAD" is not expected in a lock file' },
  ]);
});

test.for(['<html>', '{"a": 1}', 'provider', '"', 'ab-'.repeat(1_000_000)])('%.9s is no lock file', (text) => {
  expect(readLockFile(text)).toEqual({ entries: [], problems: [{ line: 1, message: expect.any(String) }] });
});
