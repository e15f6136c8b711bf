import { expect, test } from 'vitest';
import { hasSecretPath, hideSecrets, learnSecretPaths } from '../../src/upstream/secret-paths.ts';

function learn(url: string): void {
  learnSecretPaths({
    upstreams: { hosts: { 'registry.terraform.io': { url } } },
    clis: {},
    git: {},
    access: { issuers: [] },
  });
}

test.for([
  ['a short one', '/t/s3c', '/t/s3c/v1/modules/a', '/.../.../v1/modules/a'],
  ['one with a slash', '/repository/YTp/iYw==', '/repository/YTp/iYw==/a', '/repository/.../.../a'],
  ['one in another place', '/api/Tok3n+value==', '/files/a.zip?auth=Tok3n%2bvalue%3D%3D', '/files/a.zip?auth=...'],
  ['one that is configured percent-encoded', '/Tok3n%2Bvalue', 'bad token Tok3n+value', 'bad token ...'],
  ['the password in a login', `/${btoa('me:correct horse')}`, 'wrong password correct horse', 'wrong password ...'],
  ['a word that begins like one', '/platform', '/platform/platforms/a', '/.../platforms/a'],
])('of secrets in paths, %s', ([, path, text, expected]) => {
  learn(`https://nexus.example${path}`);
  expect(hideSecrets(text, 'nexus.example')).toBe(expected);
});

test('the paths of other hosts and of another Larder stay readable', () => {
  learn('https://nexus.example/platform');
  expect(hideSecrets('/platform/net.git', 'github.com')).toBe('/platform/net.git');
  learn('https://dmz.example/registry/registry.terraform.io');
  expect(hasSecretPath('dmz.example')).toBe(false);
});
