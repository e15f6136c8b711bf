import { expect, test } from 'vitest';
import { parseRedisUrl } from '../../src/address/redis-url.ts';

test('a URL names a server, Sentinels or a cluster', () => {
  expect(parseRedisUrl('rediss+sentinel://me:p%40ss,@a,[::1]:7/cache/2')).toEqual({
    topology: 'sentinel',
    hasTls: true,
    nodes: [
      { host: 'a', port: 26_379 },
      { host: '::1', port: 7 },
    ],
    username: 'me',
    password: 'p@ss,',
    master: 'cache',
    database: 2,
  });
  expect(parseRedisUrl('redis://:p@ss@a/')).toMatchObject({ nodes: [{ port: 6_379 }], password: 'p@ss', database: 0 });
  const wrong = [
    '',
    'http://a',
    'redis://a,b',
    'redis://a:x',
    'redis://a/x',
    'redis+sentinel://a',
    'redis+cluster://a/1',
  ];
  expect(wrong.filter(parseRedisUrl)).toEqual([]);
});
