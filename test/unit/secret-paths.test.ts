import { expect, test } from 'vitest';
import { listReplacementUrls } from '../../src/kinds/index.ts';
import { findSecretPaths } from '../../src/upstream/network/secret-paths.ts';

function learn(url: string) {
  const upstreams = { hosts: { 'registry.terraform.io': { url } } };
  return findSecretPaths({ upstreams, clis: {}, git: {}, access: { issuers: [] } }, []);
}

test('the URLs that stand in for git hosts and for GitHub may hold secrets too', () => {
  const git = { 'a.test': { url: 'https://one.example/s3c/git/a.test' }, 'b.test': {} };
  const tools = { github: { url: 'https://two.example/t0k' } };
  const config = { upstreams: { hosts: {} }, clis: {}, access: { issuers: [] }, git, tools };
  const replacementUrls = listReplacementUrls(config, {});
  expect(replacementUrls.map(({ hostname, outer }) => [hostname, outer?.root])).toEqual([
    ['a.test', 'https://one.example/s3c'],
    ['github.com', 'https://two.example/t0k'],
  ]);
  const secrets = findSecretPaths(config, replacementUrls);
  expect(secrets.hide('/s3c/git/a.test/x', 'one.example')).toBe('/.../git/a.test/x');
  expect(secrets.hide('/t0k/tools', 'two.example')).toBe('/.../tools');
});

test.for([
  ['a short one', '/t/s3c', '/t/s3c/v1/modules/a', '/.../.../v1/modules/a'],
  ['one with a slash', '/repository/YTp/iYw==', '/repository/YTp/iYw==/a', '/repository/.../.../a'],
  ['one in another place', '/api/Tok3n+value==', '/files/a.zip?auth=Tok3n%2bvalue%3D%3D', '/files/a.zip?auth=...'],
  ['one that is configured percent-encoded', '/Tok3n%2Bvalue', 'bad token Tok3n+value', 'bad token ...'],
  ['the password in a login', `/${btoa('me:correct horse')}`, 'wrong password correct horse', 'wrong password ...'],
  ['a word that begins like one', '/platform', '/platform/platforms/a', '/.../platforms/a'],
])('of secrets in paths, %s', ([, path, text, expected]) => {
  const secrets = learn(`https://nexus.example${path}`);
  expect(secrets.hide(text, 'nexus.example')).toBe(expected);
});

test('the paths of other hosts and of another Larder stay readable', () => {
  const secrets = learn('https://nexus.example/platform');
  expect(secrets.hide('/platform/net.git', 'github.com')).toBe('/platform/net.git');
  expect(learn('https://dmz.example/registry/registry.terraform.io').existAt('dmz.example')).toBe(false);
});
