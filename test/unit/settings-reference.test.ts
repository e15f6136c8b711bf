import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { ROOT } from '../support/manual.ts';
import { listUndescribed, listUnknown } from '../support/settings-reference.ts';

const defaults = readFileSync(join(ROOT, 'config/default.yaml'), 'utf8');

test('every setting of the schema has a description in config/default.yaml', () => {
  expect(listUndescribed()).toEqual([]);
  expect(listUndescribed(defaults.replace(/ *# .*\n(?= *(?:port|#httpVersion):)/g, ''))).toEqual([
    'listen.port',
    'git.HOST.httpVersion',
  ]);
});

test('every example in config/default.yaml is a setting', () => {
  expect(listUnknown()).toEqual([]);
  expect(listUnknown(defaults.replace('#sshKey:', '#sshKeyFile:'))).toEqual(['git.HOST.sshKeyFile']);
});
