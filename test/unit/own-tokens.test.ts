import { expect, test } from 'vitest';
import { narrowGrant } from '../../src/policy/identity/own-tokens.ts';

const addresses = ['*/acme/*', 'registry.terraform.io/hashicorp/aws*'];
const person = { name: 'dev', roles: ['read', 'admin'], addresses } as const;

test('an own token only reads, by default all that its person may', () => {
  expect(narrowGrant(person)).toEqual({ name: 'dev', roles: ['read'], addresses });
  expect(narrowGrant({ name: 'dev', roles: ['read'] }, ['*']).addresses).toEqual(['*']);
  expect(() => narrowGrant({ name: 'ops', roles: ['admin'] })).toThrow('no rule gives ops the role read');
});

test.for([
  '*/acme',
  'registry.opentofu.org/ACME/**',
  'registry.*.io/acme/net/*',
  'registry.terraform.io/hashicorp/aws',
  'registry.terraform.io/hashicorp/aws-*',
])('%s is within the rights of the person', (address) => {
  expect(narrowGrant(person, [address]).addresses).toEqual([address]);
});

test.for([
  '*',
  '**',
  '*/*/widget',
  '*/acme*',
  '*/hashicorp/aws',
  'registry.terraform.io',
  'registry.terraform.io/hashicorp',
  'registry.terraform.io/hashicorp/a*',
  'registry.terraform.io/hashicorp/*aws',
])('%s is beyond them', (address) => {
  expect(() => narrowGrant(person, ['*/acme', address])).toThrow(`dev may not read all of ${address}`);
});
