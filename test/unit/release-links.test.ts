import { expect, test } from 'vitest';
import { withoutFrontMatter } from '../../src/kinds/modules/page/front-matter.ts';
import { describeSource } from '../../src/kinds/modules/repository-link.ts';
import { moduleLinks, providerLinks, safeUrl } from '../../src/ui/links.ts';

const COMMIT = 'ab'.repeat(20);
const NET = 'https://github.com/acme/net';

test.for([
  [{ git: `${NET}.git`, ref: COMMIT }, [NET, `${NET}/commit/${COMMIT}`]],
  [{ git: 'ssh://git@github.com/acme/net.git', ref: 'net/v1#2' }, [NET, `${NET}/tree/net/v1%232`]],
  [{ archive: 'https://api.github.com/repos/acme/net/tarball/v1.0.0?token=secret' }, [NET, `${NET}/tree/v1.0.0`]],
  [
    { git: 'https://me:secret@git.example.test:8443/net.git?key=secret', ref: 'v1' },
    ['https://git.example.test:8443/net'],
  ],
  [{ git: 'ssh://git@git.example.test:7999/net.git', ref: COMMIT }, []],
  [{ git: 'javascript:alert(1)' }, []],
  [{ archive: 'https://files.example.test/secret/net.zip' }, []],
])('the links of a module from %j', ([source, urls]) => {
  const described = describeSource({ location: { source, subdir: '' }, package: '' });
  expect(moduleLinks(['registry.example.test/acme/net/aws'], '1.0.0', described).map(({ url }) => url)).toEqual(urls);
});

test('a source with a secret path gets no link', () => {
  const location = { source: { git: `${NET}.git` }, subdir: '' };
  expect(describeSource({ location, package: '', isHidden: true })).toEqual({});
});

test('a provider links to the documentation at each public registry, and a private one to no public namesake', () => {
  const addresses = ['registry.terraform.io/acme/cloud', 'registry.opentofu.org/acme/cloud'];
  expect(providerLinks(addresses, '1.2.3').map(({ url }) => url)).toEqual([
    'https://search.opentofu.org/provider/acme/cloud/v1.2.3',
    'https://registry.terraform.io/providers/acme/cloud/1.2.3/docs',
    'https://github.com/acme/terraform-provider-cloud',
    'https://github.com/acme/terraform-provider-cloud/tree/v1.2.3',
  ]);
  expect(providerLinks(['registry.example.test/acme/cloud'], '1.2.3')).toEqual([]);
});

test.for([
  'javascript:alert(1)',
  'https://me:secret@example.test/',
  'https://github.com@example.test/',
  '//example.test',
])('%s is no safe link', (url) => expect(safeUrl(url)).toBeUndefined());

test.for([
  ['---\ntags:\n  - aws\n---\n# Net', '# Net'],
  ['\uFEFF---\r\n# a comment\r\ntitle: Net\r\n---\r\nText', 'Text'],
  ['+++\ntitle = "Net"\n+++\nText', 'Text'],
  ['---\ntitle: Net\n---', ''],
  ['---\n# Net\n\nIt makes subnets.\n\n---\nText', '---\n# Net\n\nIt makes subnets.\n\n---\nText'],
  ['Text\n---\na: b\n---\n', 'Text\n---\na: b\n---\n'],
])('%j without front matter', ([readme, expected]) => expect(withoutFrontMatter(readme)).toBe(expected));
