import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { followLink, readMenu } from '../../src/ui/pages/manual/manual-menu.ts';
import { ROOT } from '../support/manual.ts';

test('each table of the section is a group, and a page appears once', () => {
  const readme = `| Before | |
|---|---|
| [No](docs/no.md) | |

## The manual

| Guides | |
|---|---|
| [What \`warm\` reads](docs/needs.md) | see [the limits](docs/limits.md), [S3](docs/s3.md) and [the code](src/app.ts) |

| Reference | |
|---|---|
| [Limits](docs/limits.md), [Changelog](CHANGELOG.md) | [elsewhere](https://example.test/docs/other.md) |
`;
  const menu = [
    {
      title: 'Guides',
      pages: [
        { title: 'What warm reads', page: 'docs/needs' },
        { title: 'S3', page: 'docs/s3' },
      ],
    },
    {
      title: 'Reference',
      pages: [
        { title: 'Limits', page: 'docs/limits' },
        { title: 'Changelog', page: 'CHANGELOG' },
      ],
    },
  ];
  expect(readMenu(readme)).toEqual(menu);
  expect(readMenu(`${readme}\n## Next\n\n| After |\n|---|\n| [No](docs/no.md) |\n`)).toEqual(menu);
});

test('the menu has every page in docs/', () => {
  const menu = readMenu(readFileSync(join(ROOT, 'README.md'), 'utf8'));
  const docs = readdirSync(join(ROOT, 'docs')).filter((name) => name.endsWith('.md'));
  expect(menu.flatMap(({ pages }) => pages.map(({ page }) => `${page}.md`))).toEqual(
    expect.arrayContaining(docs.map((name) => `docs/${name}`)),
  );
});

test.for([
  ['docs/rules', '#cooldown', { page: 'docs/rules', section: 'cooldown' }],
  ['docs/rules', '../config/default.yaml', { page: 'config/default.yaml', section: '' }],
  ['docs/rules', '../SECURITY.md', { page: 'SECURITY', section: '' }],
  ['README', 'bench/README.md', { page: 'bench/README', section: '' }],
  ['bench/README', '../docs/limits.md', { page: 'docs/limits', section: '' }],
  ['README', 'LICENSE', undefined],
  ['README', 'deploy/alerts.yaml', undefined],
])('on %s, the link %s', ([from, href, target]) => {
  expect(followLink(from, href)).toEqual(target);
});
