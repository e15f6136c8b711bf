/** Settings with which no client could install an own module. */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { loadConfig } from '../../src/cli/server/load-config.ts';
import { temporaryDirectory } from '../support/resources.ts';

const file = join(temporaryDirectory(), 'larder.yaml');

function warningsFor(hostname: string, namespace = {}, more = {}): string {
  const platform = { repository: 'git.test/platform/terraform-{system}-{name}.git', ...namespace };
  writeFileSync(
    file,
    JSON.stringify({ publicUrl: `https://${hostname}`, modules: { namespaces: { platform } }, ...more }),
  );
  const warnings: string[] = [];
  loadConfig(file, {}, (message) => warnings.push(message));
  return warnings.join('\n');
}

test('own modules cannot have the hostname of an upstream registry', () => {
  expect(() => warningsFor('registry.terraform.io')).toThrow('is among upstreams.hosts; set modules.hostname');
});

test('a hostname without a dot gets a warning', () => {
  expect(warningsFor('larder')).toContain('the CLIs refuse larder in the source of a module');
  expect(warningsFor('larder.test')).toBe('');
});

test('an anonymous namespace gets a warning when the mirror admits no anonymous client', () => {
  const warnings = warningsFor('larder.test', { anonymous: 'read' }, { access: { anonymous: 'none' } });
  expect(warnings).toContain('every client needs a token all the same');
});
