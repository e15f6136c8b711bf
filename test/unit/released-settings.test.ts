import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, test } from 'vitest';
import { loadConfig } from '../../src/cli/server/load-config.ts';
import { temporaryDirectory } from '../support/resources.ts';

const FILE_SETTING = /\b(ca|cert|key|file|\w+File|sshKey|knownHosts|cliConfig): (?!null)([\w./-]+)/g;

/** Loads an example, with the files and variables that it names. */
function load(example: string): unknown {
  const directory = temporaryDirectory();
  const text = example.replace(FILE_SETTING, (_, name: string, path: string) => {
    mkdirSync(dirname(join(directory, path)), { recursive: true });
    writeFileSync(join(directory, path), '');
    return `${name}: ${path.startsWith('/') ? join(directory, path) : path}`;
  });
  const env = Object.fromEntries(Array.from(text.matchAll(/\$\{(\w+)\}/g), ([, name]) => [name, 'a'.repeat(64)]));
  writeFileSync(join(directory, 'larder.yaml'), text);
  return loadConfig(join(directory, 'larder.yaml'), env);
}

function expectAccepted(examples: readonly string[]): void {
  expect(examples).not.toEqual([]);
  for (const example of examples) expect.soft(() => load(example), example).not.toThrow();
}

test.for([
  '0.1-default',
  '0.1-examples',
  '0.2-default',
  '0.2-examples',
  '0.3-default',
  '0.4-default',
  '0.5-default',
  '0.6-default',
])('the settings of %s are accepted', (name) => {
  expectAccepted(
    readFileSync(join(import.meta.dirname, `../upgrade/fixtures/settings/${name}.yaml`), 'utf8').split(/^---\n/m),
  );
});
