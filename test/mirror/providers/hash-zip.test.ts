import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { hashZip } from '../../../src/kinds/providers/hash-zip.ts';
import { temporaryDirectory } from '../../support/resources.ts';
import { zip } from '../../support/zip.ts';

const digest = (text: string) => createHash('sha256').update(text, 'latin1');

/** What Go computes: one line for each entry, in the order of the bytes of their names. */
function hashOf(entries: [name: string, content: string][]): string {
  const lines = entries.map(([name, content]) => `${digest(content).digest('hex')}  ${name}\n`);
  return `h1:${digest(lines.join('')).digest('base64')}`;
}

test.for<[string, Buffer, [name: string, content: string][]]>([
  [
    'directories',
    zip({ 'docs/a.md': 'a', 'docs/': '', LICENSE: 'b' }),
    [
      ['LICENSE', 'b'],
      ['docs/', ''],
      ['docs/a.md', 'a'],
    ],
  ],
  [
    'names of other systems',
    zip({ 'a\\b': '1', 'Z/../a': '2', é: '3', 'a/b': '4' }),
    [
      ['Z/../a', '2'],
      ['a/b', '4'],
      ['a\\b', '1'],
      ['\xc3\xa9', '3'],
    ],
  ],
  [
    'two entries of one name',
    Buffer.from(zip({ a1: 'first', a2: 'last' }).toString('latin1').replaceAll('a2', 'a1'), 'latin1'),
    [
      ['a1', 'last'],
      ['a1', 'last'],
    ],
  ],
])('hashes a zip with %s as Go does', async ([, bytes, entries]) => {
  const file = join(temporaryDirectory(), 'a.zip');
  writeFileSync(file, bytes);
  expect(await hashZip(file)).toBe(hashOf(entries));
});

test('hashes what is compressed by its content', async () => {
  const directory = temporaryDirectory();
  mkdirSync(join(directory, 'docs'));
  const content = 'the same again\n'.repeat(10_000);
  writeFileSync(join(directory, 'docs/a.md'), content);
  execFileSync('sh', ['-c', 'git init -q && git add docs && git archive -o a.zip $(git write-tree)'], {
    cwd: directory,
  });
  expect(await hashZip(join(directory, 'a.zip'))).toBe(
    hashOf([
      ['docs/', ''],
      ['docs/a.md', content],
    ]),
  );
});

test.for([0, -1, 1])('hashes a large entry only if it has the declared size: %i bytes off', async (difference) => {
  const content = 'the same again\n'.repeat(50_000);
  const bytes = zip({ large: content }, { deflate: true });
  bytes.writeUInt32LE(content.length + difference, bytes.lastIndexOf('PK\x01\x02') + 24);
  const file = join(temporaryDirectory(), 'a.zip');
  writeFileSync(file, bytes);
  expect(await hashZip(file)).toBe(difference === 0 ? hashOf([['large', content]]) : '');
});
