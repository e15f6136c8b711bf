import { marked, type Token, type Tokens } from 'marked';

export interface MenuGroup {
  readonly title: string;
  readonly pages: readonly { readonly title: string; readonly page: string }[];
}

/** The build copies these files. Pages are named by their path in the repository, without `.md`. */
const PAGE = /^(?:(?:docs\/)?[\w-]+|bench\/README|config\/default\.yaml)$/;

export function isPage(page: string): boolean {
  return PAGE.test(page);
}

/** Returns the path of a page's file in the repository. */
export function fileOf(page: string): string {
  return page.includes('.') ? page : `${page}.md`;
}

/** Returns where a relative link leads; undefined if the manual does not have that file, as for source code. */
export function followLink(from: string, href: string): { page: string; section: string } | undefined {
  const { protocol, pathname, hash } = new URL(href, `file:///${fileOf(from)}`);
  const file = pathname.slice(1).replace(/^bench\/?$/, 'bench/README.md');
  const page = file.replace(/\.md$/, '');
  return protocol === 'file:' && isPage(page) && fileOf(page) === file ? { page, section: hash.slice(1) } : undefined;
}

/** Reads the tables under the README's heading "The manual". The head of a table names a group, and its links are the pages. */
export function readMenu(readme: string): MenuGroup[] {
  const [, section = ''] = /^## The manual\r?\n(.*?)(?=^## |(?!.))/ms.exec(readme) ?? [];
  const seen = new Set<string>();
  const readPages = (tokens: Token[]): MenuGroup['pages'] =>
    tokens.flatMap((token) => {
      const { page } = (token.type === 'link' && followLink('README', token.href)) || {};
      if (!page || seen.has(page)) return [];
      seen.add(page);
      return { title: (token as Tokens.Link).text.replaceAll('`', ''), page };
    });
  const tables = marked.lexer(section).filter((token): token is Tokens.Table => token.type === 'table');
  // A page belongs to the row whose first cell names it. Only then come the links in the descriptions.
  const named = tables.map(({ rows }) => rows.map(([first]) => readPages(first?.tokens ?? [])));
  return tables.map(({ header, rows }, table) => ({
    title: header[0]?.text ?? '',
    pages: rows.flatMap((cells, row) => [
      ...(named[table]?.[row] ?? []),
      ...readPages(cells.slice(1).flatMap(({ tokens }) => tokens)),
    ]),
  }));
}
