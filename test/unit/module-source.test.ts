import { expect, test } from 'vitest';
import { parseLocation } from '../../src/upstream/registry/module-source.ts';

const base = new URL('https://registry.example.test/v1/modules/acme/net/aws/1.0.0/download');
const archive = (url: string, more = {}) => ({ archive: url, stripTop: false, ...more });

test.each([
  // git
  ['git::https://git.example.test/net.git?ref=v1.0.0', { git: 'https://git.example.test/net.git', ref: 'v1.0.0' }],
  [
    'git::https://git.example.test:8443/net//a/b?ref=v1&depth=1',
    { git: 'https://git.example.test:8443/net', ref: 'v1' },
    'a/b',
  ],
  [
    'git::https://org@dev.example.test/org/_git/net?ref=a%2Fb',
    { git: 'https://dev.example.test/org/_git/net', ref: 'a/b' },
  ],
  ['git::ssh://git@git.example.test/net.git//sub', { git: 'ssh://git@git.example.test/net.git' }, 'sub'],
  ['git::git@git.example.test:acme/net.git?ref=v1', { git: 'ssh://git@git.example.test/acme/net.git', ref: 'v1' }],
  ['git@github.com:acme/net.git//sub?ref=v1', { git: 'ssh://git@github.com/acme/net.git', ref: 'v1' }, 'sub'],
  ['github.com/acme/net//sub?ref=v1', { git: 'https://github.com/acme/net.git', ref: 'v1' }, 'sub'],
  ['github.com/acme/net/a/b', { git: 'https://github.com/acme/net.git' }, 'a/b'],
  ['git::github.com/acme/net.git', { git: 'https://github.com/acme/net.git' }],
  ['gitlab.com/acme/group/net', { git: 'https://gitlab.com/acme/group/net.git' }],
  ['bitbucket.org/acme/net', { git: 'https://bitbucket.org/acme/net.git' }],
  // archives
  ['https://files.example.test/net.zip', archive('https://files.example.test/net.zip')],
  [
    'https://files.example.test/net.zip//modules/m?sig=abc%2Fd+e&x',
    archive('https://files.example.test/net.zip?sig=abc%2Fd+e&x'),
    'modules/m',
  ],
  [
    'https://files.example.test/tarball/v1//*?archive=tar.gz',
    archive('https://files.example.test/tarball/v1', { stripTop: true }),
  ],
  [
    'https://files.example.test/v1//*/sub/?archive=zip&a=1',
    archive('https://files.example.test/v1?a=1', { stripTop: true }),
    'sub',
  ],
  [
    'https://files.example.test/a.tgz?checksum=md5:00',
    archive('https://files.example.test/a.tgz', { checksum: 'md5:00' }),
  ],
  ['./a.tgz//sub?x=1', archive('https://registry.example.test/v1/modules/acme/net/aws/1.0.0/a.tgz?x=1'), 'sub'],
  ['../a.tgz', archive('https://registry.example.test/v1/modules/acme/net/aws/a.tgz')],
  ['/a.tgz', archive('https://registry.example.test/a.tgz')],
])('reads %s', (text, source, subdir = '') => {
  expect(parseLocation(text, base)).toEqual({ source, subdir });
});

test.each([
  's3::https://s3.amazonaws.com/b/a.zip',
  'hg::https://hg.example.test/net',
  'oci://ghcr.example.test/net',
  'www.googleapis.com/storage/v1/b/a.zip',
])('leaves %s to the clients', (text) => expect(parseLocation(text, base)).toEqual({ elsewhere: text }));

test.each([
  ['', 'empty'],
  ['http://files.example.test/a.zip', 'http: instead of https'],
  ['file:///etc/passwd', 'file: instead of https'],
  ['/etc\r\nx: y', 'characters'],
  ['acme/net/aws', 'no URL'],
  ['a.tgz', 'no URL'],
  ['git::ext::sh -c id', 'git over ext:'],
  ['git::ext::sh', 'git over ext:'],
  ['git::file:///srv/net', 'git over file:'],
  ['git::/srv/net', 'no URL'],
  ['git::https://git.example.test/net?ref=--upload-pack=id', 'reference'],
  ['git::https://git.example.test/net?ref=a%00b', 'reference'],
  ['git::https://me:secret@git.example.test/net', 'with a password'],
  ['https://files.example.test/a.zip//../b', 'outside'],
  ['https://files.example.test/a.zip?checksum=file:sums', 'checksum'],
])('refuses %j', (text, why) => {
  expect(() => parseLocation(text, base)).toThrow(
    expect.objectContaining({ code: 'UPSTREAM_INVALID', message: expect.stringContaining(why) }),
  );
});
