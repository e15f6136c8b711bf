import { readdirSync, readFileSync } from 'node:fs';
import { join, posix, resolve } from 'node:path';
import { expect, test } from 'vitest';

/** Each part may import from those before it. */
const PARTS = `installation common address schemas paging terraform settings
  connect storage cache upstream policy activity jobs mirror http transfer kinds routes inventory warm doctor admin ui upgrade
  worker workers app cli main`.split(/\s+/);

const source = resolve(import.meta.dirname, '../../src');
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

test('only app/ needs upgrade/', () => {
  expect(listImports((from, to) => partOf(to) === 'upgrade' && !['upgrade', 'app'].includes(partOf(from)))).toEqual([]);
});

test('only cli/output/print.ts writes to a terminal, so that all text of strangers is escaped', () => {
  const own = [
    'cli/output/print.ts',
    'cli/commands/lock.ts',
    'cli/server/run-server.ts',
    'cli/arguments/earlier-flags.ts',
  ]; // a lock file; fixed texts
  const writes = (name: string) => name.endsWith('.ts') && /\bconsole[.[]|\bprocess\.std\w+\.write/.test(read(name));
  expect(files.filter((name) => !own.includes(name) && writes(name))).toEqual([]);
});

test('the tests in unit/ and mirror/ start neither the built program nor one that may be missing', () => {
  const tests = resolve(source, '../test');
  const names = ['unit', 'mirror'].flatMap((folder) =>
    readdirSync(join(tests, folder), { recursive: true }).map((name) => `${folder}/${name}`),
  );
  const needsProgram = (name: string) =>
    /\b(?:startLarder|testWith|hasPrograms|startRedis|startS3)\(/.test(readFileSync(join(tests, name), 'utf8'));
  expect(names.filter((name) => name.endsWith('.ts') && needsProgram(name))).toEqual([]);
});

/** Lists the strings and regular expressions of a file, without those of comments, imports and the paths of URLs. */
function literalsOf(name: string): string[] {
  const others = /\/\*[^'`\n].*?\*\/|(?:^|\s)\/\/ [^\n]*|\bfrom '[^']*'|\bpath: `\$\{[A-Z]+\}.*?`/gs;
  const code = read(name).replace(others, '');
  const strings = code.match(/'[^'\n]*'|`[^`]*`/g)?.map((text) => text.slice(1, -1)) ?? [];
  const expressions = code.match(/(?<=[(=,] ?\/)(?:\\.|\[.*?\]|[^/\n])+(?=\/)/g) ?? [];
  const plain = expressions.map((text) => text.replace(/\\|\^|\(\?[:!]|\$$/g, ''));
  return [...strings, ...plain].filter((text) => !text.startsWith('/'));
}

/** These look like stored paths of a kind, and are none. */
const LOOKALIKES = [
  /: (?:catalog|state)\//,
  /^kinds\/modules\/own\/bindings\.ts: \.json$/, // in state/
  /^kinds\/modules\/[\w/-]+\.ts: modules\/(?:\{name\})?$/, // a directory within a module
  /^kinds\/modules\/own\/omissions\.ts: \.larder-omissions\.json$/, // a file within a package
  /^kinds\/tools\/transfer\.ts: tools\//, // an export has other names than the store
];

test.for(files.filter((name) => /^kinds\/[^/]+\/layout\.ts$/.test(name)))('only %s spells its paths', (layout) => {
  const declared = (expression: RegExp) => Array.from(read(layout).matchAll(expression), ([, text = '']) => text);
  const roots = declared(/const \w*ROOT = '(\w+)'/g);
  const suffixes = declared(/(?:= '|`\$\{\w+\})(\.[\w.]+)['`]/g);
  expect([roots.length, suffixes.length]).not.toContain(0);

  const isStoredPath = (name: string, text: string) => {
    // Many files have these formats, so they count only in the folder of the kind.
    const counts = (suffix: string) =>
      name.startsWith(posix.dirname(layout)) || !['.json', '.zip', '.tar.gz'].includes(suffix);
    return (
      roots.some((root) => text.startsWith(`${root}/`)) || suffixes.filter(counts).some((end) => text.endsWith(end))
    );
  };
  const spelled = files
    .filter((name) => !/\/layout\.ts$|^upgrade\/|format-1\.ts$/.test(name)) // the last two read the files of 0.1
    .flatMap((name) => literalsOf(name).flatMap((text) => (isStoredPath(name, text) ? `${name}: ${text}` : [])));
  expect(spelled.filter((line) => !LOOKALIKES.some((lookalike) => lookalike.test(line)))).toEqual([]);
});
