/** The guard wraps mocks here, so nothing would leave the machine even if it let everything pass. */
import { once } from 'node:events';
import { get } from 'node:https';
import { Socket } from 'node:net';
import { expect, test, vi } from 'vitest';
import { LoopbackGuard, loopbackGuard } from '../support/loopback-only.ts';

test.for([
  [[443, '192.0.2.1'], '192.0.2.1'],
  [[{ host: '2001:db8::1', port: 443 }], '2001:db8::1'],
  [[[{ host: '::ffff:192.0.2.1', port: 443 }, null]], '::ffff:192.0.2.1'],
  [[{ host: 'localhost.example.com', port: 443, path: null }], 'localhost.example.com'],
] as const)('a connection with %j is refused, and fails its test', async ([args, host]) => {
  const [guard, connect, socket] = [new LoopbackGuard(), vi.fn(), new Socket()];
  guard.guardConnect(connect).call(socket, ...args);
  expect((await once(socket, 'error'))[0].message).toContain(host);
  expect(connect).not.toHaveBeenCalled();
  expect(() => guard.requireNoneRefused()).toThrow(`tried to reach ${host};`);
  expect(() => guard.requireNoneRefused(), 'the next test').not.toThrow();
});

test('connections to loopback and to Unix sockets pass', () => {
  const [guard, connect] = [new LoopbackGuard(), vi.fn()];
  const hosts = ['localhost', '127.0.0.2', '::1', '::ffff:127.0.0.3', '0.0.0.0', undefined];
  const calls = [...hosts.map((host) => [{ host, port: 1 }]), [1], ['a.sock'], [{ path: 'a.sock', host: 'a' }]];
  for (const args of calls) guard.guardConnect(connect)(...args);
  expect(connect.mock.calls).toEqual(calls);
  expect(() => guard.requireNoneRefused()).not.toThrow();
});

test('only localhost is looked up, and a reserved name is unknown without failing its test', async () => {
  const [guard, lookup] = [new LoopbackGuard(), vi.fn()];
  const promised = guard.guardPromisedLookup(lookup);
  await expect(promised('unknown.example.test')).rejects.toMatchObject({ code: 'ENOTFOUND' });
  await expect(promised('a.example.com')).rejects.toMatchObject({ code: 'ENOTFOUND' });
  const error = await new Promise((resolve) => guard.guardLookup(lookup)('b.example.com', {}, resolve));
  expect(error).toMatchObject({ code: 'ENOTFOUND' });
  await promised('localhost');
  expect(lookup.mock.calls).toEqual([['localhost']]);
  expect(() => guard.requireNoneRefused()).toThrow('tried to reach a.example.com, b.example.com;');
});

test('the requests of this process are guarded', async () => {
  const lookup = vi.fn((_name, _options, done) => setImmediate(done, new Error('the mock was asked')));
  const [error] = await once(get('https://a.example.com', { lookup, agent: false }), 'error');
  expect(error).toMatchObject({ code: 'ENOTFOUND' });
  expect(lookup).not.toHaveBeenCalled();
  expect(() => loopbackGuard.requireNoneRefused()).toThrow('a.example.com');
});
