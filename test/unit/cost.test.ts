/** With quadratic or exponential cost, none of these inputs would end within the time that a test has. */
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { Pattern } from '../../src/address/pattern.ts';
import { wildcardSource } from '../../src/address/wildcards.ts';

test('a pattern may have many stars', () => {
  const pattern = new Pattern(`example.test/${'*a'.repeat(30)}*b/c`);
  expect(pattern.matches(`example.test/${'a'.repeat(64)}/c`)).toBe(false);
  expect(pattern.matches(`example.test/${'A'.repeat(63)}b/c`)).toBe(true);
});

test('wildcards match what a plain regular expression matches', () => {
  const text = (letters: string) => fc.string({ unit: fc.constantFrom(...letters), maxLength: 7 });
  const agree = (pattern: string, name: string) =>
    new RegExp(`^${wildcardSource(pattern, '[^/]')}(?:/|$)`).test(name) ===
    new RegExp(`^${pattern.replaceAll('*', '[^/]*')}(?:/|$)`).test(name);
  fc.assert(fc.property(text('a1/**'), text('aa1/'), agree), { seed: 1, numRuns: 5_000 });
});
