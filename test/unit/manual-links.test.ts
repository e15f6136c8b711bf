/** The manual is read on a git host and in the web UI. Its links, and those that lead to it, have to work in both. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join, posix } from 'node:path';
import { marked, type Token } from 'marked';
import { expect, test } from 'vitest';
import { ROOT } from '../support/manual.ts';

const read = (path: string) => readFileSync(join(ROOT, path), 'utf8');
const filesIn = (directory: string, names: RegExp) =>
  readdirSync(join(ROOT, directory), { recursive: true, encoding: 'utf8' })
    .filter((name) => names.test(name))
    .map((name) => `${directory}/${name}`);
const docs = filesIn('docs', /\.md$/);

const lexed = new Map<string, Token[]>();

function tokensOf(page: string, ...types: string[]) {
  if (!lexed.has(page)) lexed.set(page, marked.lexer(read(page)));
  const found = [];
  marked.walkTokens(lexed.get(page), (token) => {
    if (types.includes(token.type)) found.push(token);
  });
  return found;
}

/** The web UI scrolls only to headings of level 2 and 3. */
function anchorsOf(page: string): string[] {
  return tokensOf(page, 'heading')
    .filter(({ depth }) => depth === 2 || depth === 3)
    .map(({ text }) =>
      text
        .toLowerCase()
        .replace(/[^\w -]/g, '')
        .replaceAll(' ', '-'),
    );
}

/** Returns the relative links of a page, as paths from the root of the repository. */
function linksOf(page: string): string[] {
  return tokensOf(page, 'link', 'image')
    .map(({ href }) => href)
    .filter((href) => !/^[a-z]+:/.test(href))
    .map((href) => (href.startsWith('#') ? page + href : posix.join(posix.dirname(page), href)));
}

function isBroken(link: string): boolean {
  const [path, anchor] = link.split('#');
  if (!existsSync(join(ROOT, path))) return true;
  return anchor !== undefined && anchorsOf(path).filter((each) => each === anchor).length !== 1;
}

test('a missing page and a missing heading count as broken', () => {
  const links = ['docs/rules.md#cooldown', 'docs/rules.md#cooldwon', 'docs/ruels.md'];
  expect(links.map(isBroken)).toEqual([false, true, true]);
});

test.for(['README.md', 'CHANGELOG.md', 'CONTRIBUTING.md', 'SECURITY.md', 'bench/README.md', ...docs])(
  'the links of %s resolve',
  (page) => {
    expect(linksOf(page).filter(isBroken)).toEqual([]);
  },
);

test.for(['CONTRIBUTING.md', 'docs/architecture.md'])('the files and folders that %s names exist', (page) => {
  const paths = tokensOf(page, 'codespan')
    .map(({ text }) => text)
    .filter((text) => /^[\w.-][\w./-]*(?:\/|\.(?:tsx?|js|ya?ml|md))$/.test(text) && text !== 'state/'); // in the store
  expect(paths).toContain('test/unit/architecture.test.ts');
  expect(paths.filter((path) => !existsSync(join(ROOT, path)) && !existsSync(join(ROOT, 'src', path)))).toEqual([]);
});

test('the README links every page', () => {
  expect(linksOf('README.md')).toEqual(expect.arrayContaining([...docs, 'CONTRIBUTING.md']));
});

test('the pages that messages, the web UI and deploy/ name exist', () => {
  const files = ['src', 'deploy', 'config'].flatMap((name) => filesIn(name, /\.(tsx?|sh|ps1|ya?ml|txt|conf|service)$/));
  const text = files.map(read).join('\n');
  const links = [
    ...Array.from(text.matchAll(/(?<![\w/])docs\/[\w-]+\.md(?:#[\w-]+)?/g), ([link]) => link),
    ...Array.from(text.matchAll(/"#\/manual\/([\w/-]+)(?:\?section=([\w-]+))?/g), ([, page, section]) =>
      section ? `${page}.md#${section}` : `${page}.md`,
    ),
  ];
  expect(links).toEqual(expect.arrayContaining(['docs/production.md', 'docs/troubleshooting.md']));
  expect(links.filter(isBroken)).toEqual([]);
});

test('docs/architecture.md gives a reason for each package, and for no other', () => {
  const { dependencies, devDependencies } = JSON.parse(read('package.json'));
  const packages = Object.keys({ ...dependencies, ...devDependencies }).filter((name) => !name.startsWith('@types/'));
  const { rows } = tokensOf('docs/architecture.md', 'table').find(({ header }) => header[0].text === 'package');
  expect(rows.flatMap(([{ text }]) => text.split(', ')).sort()).toEqual(packages.sort());
});
