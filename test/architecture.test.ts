import { readdirSync, readFileSync } from 'node:fs';
import { join, posix, resolve } from 'node:path';
import { expect, test } from 'vitest';

/** Each part may import from those before it. */
const PARTS =
  `installation errors text json async priority logger metrics background address schemas paging terraform settings connect
  storage cache upstream policy activity jobs mirror http transfer kinds protocols inventory needs doctor admin ui upgrade
  worker workers base app cli main`.split(/\s+/);

const source = resolve(import.meta.dirname, '../src');
const files = readdirSync(source, { recursive: true, encoding: 'utf8' }).filter((name) => /\.tsx?$/.test(name));
const read = (name: string) => readFileSync(join(source, name), 'utf8');

/** The files that each file imports: statically, dynamically, or only for types. */
const imports = new Map(
  files.map((name) => {
    const found = read(name).matchAll(/(?:\bfrom |\bimport\(|^import )'(\.[^']+\.tsx?)'/gm);
    return [name, Array.from(found, ([, path = '']) => posix.join(name, '..', path))];
  }),
);

/** Returns the folder of a source file, or its name without `.ts` when it is in none. */
function partOf(name: string): string {
  return name.replace(/(?:\/.*|\.ts)$/, '');
}

function listImports(isWrong: (from: string, to: string) => boolean): string[] {
  return [...imports].flatMap(([from, all]) => all.filter((to) => isWrong(from, to)).map((to) => `${from} > ${to}`));
}

test('imports go one way', () => {
  expect(files.map(partOf).filter((part) => !PARTS.includes(part))).toEqual([]);
  expect(listImports((from, to) => PARTS.indexOf(partOf(to)) > PARTS.indexOf(partOf(from)))).toEqual([]);
});

test('docs/architecture.md lists the parts in this order', () => {
  const [, table = ''] = /^\| part \| answers \|$(.*?)\n\n/ms.exec(read('../docs/architecture.md')) ?? [];
  const names = table.split('\n').flatMap((row) => row.split('|')[1]?.match(/(?<=`)[\w./-]+(?=`)/g) ?? []);
  expect(names.map(partOf)).toEqual(PARTS);
});

test('no file imports itself through others', () => {
  const circles: string[] = [];
  const visited = new Set<string>();
  const visit = (name: string, way: string[]) => {
    if (way.includes(name)) circles.push([...way.slice(way.indexOf(name)), name].join(' > '));
    if (visited.has(name)) return;
    visited.add(name);
    for (const next of imports.get(name) ?? []) visit(next, [...way, name]);
  };
  for (const name of files) visit(name, []);
  expect(circles).toEqual([]);
});

test('only app.ts needs upgrade/', () => {
  expect(listImports((from, to) => partOf(to) === 'upgrade' && !['upgrade', 'app'].includes(partOf(from)))).toEqual([]);
});

test('only cli/print.ts writes to a terminal, so that all text of strangers is escaped', () => {
  const own = ['cli/print.ts', 'cli/lock.ts', 'cli/run-server.ts', 'cli/earlier-flags.ts']; // a lock file; fixed texts
  const writes = (name: string) => name.endsWith('.ts') && /\bconsole[.[]|\bprocess\.std\w+\.write/.test(read(name));
  expect(files.filter((name) => !own.includes(name) && writes(name))).toEqual([]);
});
