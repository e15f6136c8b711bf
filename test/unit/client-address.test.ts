import { expect, test } from 'vitest';
import { parseAddressRange } from '../../src/address/ip.ts';
import { ClientAddresses } from '../../src/http/client-address.ts';

const request = (remoteAddress, forwarded) => ({
  socket: { remoteAddress },
  headers: { 'x-forwarded-for': forwarded },
});
const addresses = new ClientAddresses(['10.0.0.0/24', '192.0.2.1', 'fd00::/8', '::ffff:172.16.0.0/112']);

test.for([
  ['a client that names another address', '10.0.1.5', '203.0.113.9', '10.0.1.5'],
  ['a proxy that names nobody', '10.0.0.5', undefined, '10.0.0.5'],
  ['one proxy', '10.0.0.5', '203.0.113.9', '203.0.113.9'],
  ['two proxies', '10.0.0.5', '203.0.113.9, 192.0.2.1', '203.0.113.9'],
  ['an invention before the real address', '10.0.0.5', '10.0.0.9, 198.51.100.1,203.0.113.9', '203.0.113.9'],
  ['a client in the network of the proxies', '10.0.0.5', '10.0.0.9, 10.0.0.6', '10.0.0.9'],
  ['a socket for IPv4 and IPv6', '::ffff:10.0.0.5', '::ffff:203.0.113.9', '203.0.113.9'],
  ['a range of mapped addresses', '172.16.3.4', '203.0.113.9', '203.0.113.9'],
  ['IPv6', 'fd00::1', '2001:DB8:0::1', '2001:db8::1'],
  ['a port', '10.0.0.5', '203.0.113.9:51234', '203.0.113.9'],
  ['a port behind IPv6', '10.0.0.5', '[2001:db8::1]:51234', '2001:db8::1'],
  ['text in place of an address', '10.0.0.5', '203.0.113.9, unknown, 192.0.2.1', '192.0.2.1'],
  ['an empty header', '10.0.0.5', '', '10.0.0.5'],
])('the address of a client with %s', ([, peer, forwarded, expected]) => {
  expect(addresses.of(request(peer, forwarded))).toBe(expected);
});

test('no proxy is trusted by default', () => {
  expect(new ClientAddresses([]).of(request('127.0.0.1', '203.0.113.9'))).toBe('127.0.0.1');
});

test.for(['proxy.corp.example', '10', '10.0.0.0/33', '10.0.0.0/', '010.0.0.1', '*', '', '10.0.0.1:80', '::/129'])(
  '"%s" is no range of proxies',
  (text) => expect(() => parseAddressRange(text)).toThrow('write an IP address or a range'),
);
