import { expect, test } from 'vitest';
import { proposeAllRegistries } from '../../src/policy/rules/other-registries.ts';

const [TERRAFORM, TOFU] = ['registry.terraform.io', 'registry.opentofu.org'];
const propose = (patterns: string[], existing: string[] = []) =>
  proposeAllRegistries(patterns, existing, [TERRAFORM, TOFU]);

test.for([
  [`${TERRAFORM}/acme/widget 1.0.0`, '*/acme/widget 1.0.0'],
  ['Registry.Terraform.io/acme/net/aws@>= 2, < 3', '*/acme/net/aws@>= 2, < 3'],
  [`${TERRAFORM}/acme`, '*/acme'],
])('%s leaves the other registry out, unlike %s', ([pattern = '', proposed]) => {
  expect(propose([pattern])).toEqual([{ pattern, otherRegistries: [TOFU], proposed }]);
});

test.for([
  '*/acme/widget 1.0.0',
  TERRAFORM,
  `${TERRAFORM}/*`,
  'github.com/acme/net',
  'releases.hashicorp.com/hashicorp/terraform 1.11.4',
])('nothing is proposed for %s', (pattern) => {
  expect(propose([pattern])).toEqual([]);
});

test('another pattern counts only if it covers the same versions', () => {
  const pattern = `${TERRAFORM}/acme/widget 1.0.0`;
  expect(propose([pattern, `${TOFU}/acme/widget = 1.0.0`])).toEqual([]);
  expect(propose([pattern], [`${TOFU}/acme`])).toEqual([]);
  expect(propose([pattern], ['*/acme/widget 2.0.0'])).toHaveLength(1);
});
