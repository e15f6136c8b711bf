import { expect, test } from 'vitest';
import { checkAddress } from '../../src/upstream/address-guard.ts';

// The function only reads the text of a URL. Nothing connects.
test.for(['10.0.0.1', '172.16.0.1', '100.64.0.1', '169.254.0.1', '[::ffff:192.168.0.1]', '[fd00::1]', '[::7f00:1]'])(
  '%s is private',
  (host) => expect(() => checkAddress(new URL(`https://${host}`))).toThrow('is at the private address'),
);
