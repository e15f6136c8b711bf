import { expect, test } from 'vitest';
import { LarderError } from '../../src/common/errors.ts';
import { findRefusal } from '../../src/mirror/cooldown.ts';
import { describeWithheld, readWithheld } from '../../src/mirror/withheld.ts';
import { WithheldError } from '../../src/policy/rules/withheld-error.ts';
import { problemOf, syntaxErrorAt } from '../../src/terraform/input.ts';
import { errorOf, unreachable } from '../../src/upstream/failures.ts';
import { ANONYMOUS } from '../../src/upstream/health/identity.ts';
import { Network } from '../../src/upstream/network/network.ts';

const network = new Network({});
const url = new URL('https://timeout.example.test/v1/providers/acme/widget/versions');
const answer = (statusCode: number, message: string) =>
  errorOf(
    {
      network,
      url,
      statusCode,
      headers: {},
      text: JSON.stringify({ errors: [message] }),
      authorization: undefined,
      identity: ANONYMOUS,
    },
    '',
  );

test.each([
  [503, 'the mirror is sealed and has no example.test/acme/widget', 'sealed'],
  [404, 'example.test:8443 is not mirrored here', 'registry not mirrored'],
  [404, 'example.test/acme/widget is not mirrored here', undefined],
  [404, 'example.test has no registry API at this path', 'no such API'],
  [401, 'it answered 429', undefined],
])('the error for %i "%s" has the status and the meaning as fields', (status, message, meaning) => {
  expect(answer(status, message).answer).toEqual({ status, meaning });
});

test('a failed connection is described by its cause, whatever the name of the host says', () => {
  const refused = unreachable(network, url, { code: 'ECONNREFUSED' });
  expect(refused.connection).toEqual({
    reason: 'ECONNREFUSED',
    description: 'the connection was refused (ECONNREFUSED)',
    isTimeout: false,
    isAtProxy: false,
  });
  const silent = unreachable(network, url, { code: 'ETIMEDOUT' }, new URL('http://proxy.example.test'));
  expect(silent.connection).toEqual({
    reason: 'ETIMEDOUT',
    description: 'timeout (ETIMEDOUT)',
    isTimeout: true,
    isAtProxy: true,
  });
});

test('an error that wraps another one keeps its fields', () => {
  expect(new LarderError('UPSTREAM_UNREACHABLE', 'in a submodule', answer(429, 'wait')).answer?.status).toBe(429);
});

test('the line of a syntax error survives the copy that a worker thread sends', () => {
  const copy = structuredClone(syntaxErrorAt(7, 'a block is not closed'));
  expect(problemOf('main.tf', copy)).toEqual({ file: 'main.tf', line: 7, message: 'a block is not closed' });
  expect(problemOf('main.tf', new Error('404: no line'))).toEqual({ file: 'main.tf', message: '404: no line' });
});

test('a refusal travels along a chain in the sentence that released mirrors read', () => {
  const refusal = new WithheldError('BLOCKED', 'example.test/acme/widget 1.0.0', 'blocked: it is malware');
  const warnings = describeWithheld([{ version: '1.0.0', refusal }]);
  expect(warnings).toEqual(['This mirror does not offer 1.0.0 (blocked: it is malware).']);
  const inner = readWithheld('example.test/acme/widget', { versions: [], warnings });
  expect(inner).toMatchObject([{ version: '1.0.0', refusal: { code: 'BLOCKED', message: refusal.message } }]);
  expect(describeWithheld(inner)).toEqual(warnings);
});

test('missing dates explain a cooldown, but no block whose reason has the same words', () => {
  const missingDates = new LarderError('UPSTREAM_UNREACHABLE', 'no dates');
  const ages = { since: {}, undated: ['1.0.0'], missingDates };
  const explained = (refusal) => findRefusal({ refusal: () => refusal, heldUntil: () => 0 }, '1.0.0', ages);
  const tooNew = new WithheldError('NOT_ALLOWED', 'a 1.0.0', 'new and held back until May', { isCooldown: true });
  const reason = 'held back until 1970-01-01, because no date of publication could be read';
  expect(explained(tooNew)).toMatchObject({ reason, hint: 'no dates' });
  const blocked = new WithheldError('BLOCKED', 'a 1.0.0', 'blocked: held back by security');
  expect(explained(blocked)).toBe(blocked);
});
