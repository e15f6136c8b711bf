import { isIP } from 'node:net';
import { register } from 'prom-client';
import { expect, test, vi } from 'vitest';
import { checkAddress } from '../../src/upstream/network/address-guard.ts';

// The function only reads the text of a URL. Nothing connects.
test.for(['10.0.0.1', '172.16.0.1', '100.64.0.1', '169.254.0.1', '[::ffff:192.168.0.1]', '[fd00::1]', '[::7f00:1]'])(
  '%s is private',
  (host) => expect(() => checkAddress(new URL(`https://${host}`))).toThrow('is at the private address'),
);

/** Loads the guard anew, with a resolver that has only these answers. Nothing connects. */
async function withDns(answers: Record<string, string[]>) {
  vi.resetModules();
  register.clear(); // the modules declare their metrics again
  const lookup = async (name: string) =>
    answers[name]?.map((address) => ({ address, family: isIP(address) })) ?? Promise.reject(new Error('ENOTFOUND'));
  vi.doMock('node:dns/promises', () => ({ lookup }));
  const { lookUp } = await import('../../src/upstream/network/address-guard.ts');
  return (name: string) => lookUp(new URL(`https://${name}`), false);
}

// The three addresses are 192.0.0.170, the public 93.184.215.14 and the private 10.1.2.3.
test.for([
  ['the well-known prefix, and no answer for ipv4only.arpa', undefined, '64:ff9b::5db8:d70e', '64:ff9b::a01:203'],
  ['the well-known prefix', '64:ff9b::c000:aa', '64:ff9b::5db8:d70e', '64:ff9b::a01:203'],
  ['the prefix for local use', '64:ff9b:1::c000:aa', '64:ff9b:1::5db8:d70e', '64:ff9b:1::a01:203'],
  ['a private prefix', 'fd00:64::c000:aa', 'fd00:64::5db8:d70e', 'fd00:64::a01:203'],
  ['a public prefix', '2a00:64::c000:aa', '2a00:64::5db8:d70e', '2a00:64::a01:203'],
  ['a prefix of 64 bits', '2a00:64::c0:0:aa00:0', '2a00:64::5d:b8d7:e00:0', '2a00:64::a:102:300:0'],
  ['a prefix of 48 bits', '2a00:64:0:c000:0:aa00::', '2a00:64:0:5db8:d7:e00::', '2a00:64:0:a01:2:300::'],
])('with DNS64 and %s, the embedded IPv4 address is judged', async ([, probe, outside, inside]) => {
  const answers = {
    'ipv4only.arpa': probe && [probe],
    outside: [outside],
    inside: [inside],
    other: ['fd00:65::5db8:d70e'],
  };
  const lookUp = await withDns(answers);
  expect(await lookUp('outside')).toEqual([{ address: outside, family: 6 }]);
  await expect(lookUp('inside')).rejects.toThrow('is at the private address');
  await expect(lookUp('other')).rejects.toThrow('is at the private address');
});
