import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startInProcess } from '../support/in-process.ts';
import { ROOT } from '../support/manual.ts';
import { startRegistry } from '../support/registry.ts';

const PAGE = join(ROOT, 'docs/http.md');
const MARK = '<!-- `npm run docs` generates the rest of this page. -->\n';

test('docs/http.md is current; `npm run docs` writes it', async () => {
  const larder = await startInProcess({ registry: await startRegistry() });
  const { paths } = await larder.admin('GET', '/openapi.json');
  const groups = new Map();
  for (const [path, operations] of Object.entries(paths)) {
    for (const [method, { tags, summary, security, deprecated }] of Object.entries(operations)) {
      if (deprecated || path.startsWith('/admin/files/')) continue; // the page leaves these to the OpenAPI document
      const [group] = tags;
      const row = `| \`${method.toUpperCase()} ${path}\` | ${security[0].token[0]} | ${summary} |\n`;
      groups.set(group, (groups.get(group) ?? '') + row);
    }
  }
  const sections = [...groups].map(
    ([group, rows]) => `\n### ${group}\n\n| request | role | purpose |\n|---|---|---|\n${rows}`,
  );
  const [head] = readFileSync(PAGE, 'utf8').split(MARK);
  await expect(head + MARK + sections.join('')).toMatchFileSnapshot(PAGE);
});
