import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { expect, test } from 'vitest';

/** Each part may import from those before it. */
const PARTS =
  'errors text priority logger metrics background async address config connect configuration storage cache upstream policy mirror operations ui http upgrade settings worker workers base app cli main'.split(
    ' ',
  );

const source = resolve(import.meta.dirname, '../src');

/** Returns the folder of a source file, or its name without `.ts` when it is in none. */
function partOf(path: string): string {
  return path.slice(source.length + 1).replace(/(?:\/.*|\.ts)$/, '');
}

test('imports go one way', () => {
  const files = readdirSync(source, { recursive: true, encoding: 'utf8' }).filter((name) => /\.tsx?$/.test(name));
  const wrong = files.flatMap((name) => {
    const file = join(source, name);
    const imports = Array.from(readFileSync(file, 'utf8').matchAll(/ from '(\..+)';/g), ([, path = '']) => path);
    const from = partOf(file);
    expect(PARTS).toContain(from);
    return imports
      .map((path) => partOf(resolve(file, '..', path)))
      .filter((part) => part !== from && PARTS.indexOf(part) >= PARTS.indexOf(from))
      .map((part) => `${name} imports from ${part}`);
  });
  expect(wrong).toEqual([]);
});

test('only cli/print.ts writes to a terminal, so that all text of strangers is escaped', () => {
  const own = ['cli/print.ts', 'cli/lock.ts', 'cli/run-server.ts', 'upgrade/commands.ts']; // a lock file; fixed texts
  const files = readdirSync(source, { recursive: true, encoding: 'utf8' }).filter((name) => name.endsWith('.ts'));
  const writes = (name: string) =>
    /\bconsole[.[]|\bprocess\.std\w+\.write/.test(readFileSync(join(source, name), 'utf8'));
  expect(files.filter((name) => !own.includes(name) && writes(name))).toEqual([]);
});
