/** What Larder concludes from GitHub's answers about releases. */
import { expect, test } from 'vitest';
import { Tool } from '../../src/address/tool.ts';
import { ToolAtGitHub } from '../../src/kinds/tools/origin.ts';
import { parseRelease } from '../../src/kinds/tools/release-list.ts';

const tool = Tool.parse('github.com/acme/deployer');
const listed = (...versions: string[]) => versions.map((version) => ({ version, published: `v${version}` })) as never;
const originOf = (isPrivate: boolean) => new ToolAtGitHub({ isLarder: false } as never, tool, isPrivate);

test('a release that is older than the end of a cut list does not count as withdrawn', async () => {
  const list = { versions: listed('3.0.0', '2.0.0'), warnings: [], isCut: true };
  expect(await originOf(false).selectWithdrawn(listed('2.5.0', '1.0.0'), list)).toEqual(['2.5.0']);
});

test('the releases of a repository that is gone are withdrawn, unless a token may only have lost access', async () => {
  expect(await originOf(false).selectWithdrawn(listed('1.0.0'), undefined)).toEqual(['1.0.0']);
  expect(await originOf(true).selectWithdrawn(listed('1.0.0'), undefined)).toEqual([]);
});

const releaseWith = (assets: object[]) =>
  parseRelease(
    tool,
    { tag_name: 'v1.0.0', draft: false, prerelease: false, published_at: '2020-01-02T03:04:05Z', assets },
    false,
  );

test('a file without a size, or whose upload is not complete, is no file of a release', () => {
  const assets = [{ name: 'whole', size: 1 }, { name: 'unsized' }, { name: 'begun', size: 1, state: 'open' }];
  expect(releaseWith(assets)?.files).toEqual([{ name: 'whole', size: 1 }]);
});

test('the URL of a file tells of a move when the release has no URL', () => {
  const url = 'https://api.github.com/repos/corp/deployer/releases/assets/1';
  expect(releaseWith([{ name: 'file', size: 1, url }])?.movedTo).toEqual(['github.com/corp/deployer']);
  expect(releaseWith([])?.movedTo).toEqual([]);
});
