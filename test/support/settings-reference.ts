/** Builds the reference in docs/settings.md from the comments of config/default.yaml. */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { ANY_ITEM, ANY_KEY, formatSetting, listNames, listSettings, shapesAt } from '../../src/settings/shapes.ts';
import { ROOT } from './manual.ts';

const DEFAULTS = readFileSync(join(ROOT, 'config/default.yaml'), 'utf8');
const MARKER = '<!-- `npm run docs` writes the rest of this page from the comments in config/default.yaml. -->\n';

/** Lists the settings and the examples (`#key: value`) of the file, each with the comment above it. */
function readEntries(text: string): { path: string[]; comment: string }[] {
  const entries = [];
  const parents: { column: number; path: string[] }[] = [];
  let comment: string[] = [];
  for (const line of text.split('\n')) {
    const [, prose] = /^ *# (.*)/.exec(line) ?? [];
    const [, indentation = '', dash = '', key] = /^( *)#?(- )?(\w\S*):(?: |$)/.exec(line) ?? [];
    if (key) {
      const column = indentation.length + dash.length;
      while (parents.length > 0 && parents.at(-1).column >= column) parents.pop();
      const parent = parents.at(-1)?.path ?? [];
      const owner = shapesAt([...parent, ANY_ITEM]).length > 0 ? [...parent, ANY_ITEM] : parent;
      const path = [...owner, shapesAt([...owner, ANY_KEY]).length > 0 ? ANY_KEY : key];
      parents.push({ column, path });
      entries.push({ path, comment: comment.join(' ') });
    }
    comment = prose ? [...comment, prose] : [];
  }
  return entries;
}

/** Gives each comment a row. A setting without a comment joins the row before it, if that row names it. */
function readRows(text: string): { path: string[]; names: string[]; comment: string }[] {
  const rows = [];
  for (const { path, comment } of readEntries(text)) {
    const last = rows.at(-1);
    const isSibling = last && `${last.path.slice(0, -1)}` === `${path.slice(0, -1)}`;
    if (comment) rows.push({ path, names: [path.at(-1)], comment });
    else if (isSibling && last.comment.includes(`\`${path.at(-1)}\``)) last.names.push(path.at(-1));
  }
  return rows;
}

/** Lists the settings of the schema that have no row, and that no row beside or above them names. */
export function listUndescribed(text = DEFAULTS): string[] {
  const rows = readRows(text);
  // Both hosts under clis have the same settings, and the comment of the section refers to those of a registry.
  const nameOf = (path: string[]) =>
    formatSetting(path)
      .replace(/^clis\..*\.(?=(?:credentials|clientCertificate)\.)/, 'upstreams.hosts.HOST.')
      .replace('releases.hashicorp.com', 'get.opentofu.org');
  const isDescribed = (path: string[]) =>
    rows.some((row) => {
      const [name, rowName] = [nameOf(path), nameOf(row.path)];
      const isNear = name.startsWith(rowName) || name === 'freshness.packages';
      const isInRow = row.names.some((own) => name === nameOf([...row.path.slice(0, -1), own]));
      return isInRow || (isNear && row.comment.includes(`\`${path.at(-1)}\``));
    });
  const isSection = (path: string[]) => listNames(path).length > 0;
  return listSettings()
    .filter((path) => !isSection(path) && !isDescribed(path))
    .map(formatSetting);
}

/** Lists the settings and examples of the file that the schema does not have. */
export function listUnknown(text = DEFAULTS): string[] {
  return readEntries(text).flatMap(({ path }) => (shapesAt(path).length > 0 ? [] : formatSetting(path)));
}

function formatDefault(defaults: unknown, path: string[]): string {
  const value = path.reduce((tree, key) => tree?.[key], defaults) ?? shapesAt(path)[0].default;
  const isEmpty = value === undefined || value === '' || value?.length === 0;
  if (isEmpty || path[0] === 'clis' || (typeof value === 'object' && !Array.isArray(value))) return '';
  return `\`${Array.isArray(value) ? `[${value.join(', ')}]` : value}\``;
}

/** Returns docs/settings.md: its hand-written head as it is, and then a section for each top-level setting. */
export function writeSettingsPage(): string {
  const [head] = readFileSync(join(ROOT, 'docs/settings.md'), 'utf8').split(MARKER);
  const defaults = parse(DEFAULTS);
  const rows = readRows(DEFAULTS).map((row) => ({
    ...row,
    comment: row.comment.replace(/docs\/([\w-]+\.md)/g, '[$1]($1)'),
    value: formatDefault(defaults, row.path),
  }));
  const sections = Object.keys(defaults).map((section) => {
    const inSection = rows.filter(({ path }) => path[0] === section);
    const own = inSection.find(({ path }) => path.length === 1);
    const lines = inSection
      .filter((row) => row !== own)
      .map(({ path, names, value, comment }) => {
        const name = formatSetting(path).slice(section.length + 1);
        const first = section === 'clis' && path.at(-1) !== 'products' ? `HOST.${path.at(-1)}` : name;
        return `| \`${[first, ...names.slice(1)].join('`, `')}\` | ${value} | ${comment} |`;
      });
    const introduction = own && own.comment + (own.value && ` The default is ${own.value}.`);
    const table = lines.length > 0 && ['| Setting | Default | Meaning |', '|---|---|---|', ...lines].join('\n');
    return `\n${[`## ${section}`, introduction, table].filter(Boolean).join('\n\n')}\n`;
  });
  return head + MARKER + sections.join('');
}
