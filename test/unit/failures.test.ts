import { expect, test } from 'vitest';
import { LarderError } from '../../src/errors.ts';
import { problemOf, syntaxErrorAt } from '../../src/terraform/input.ts';
import { errorOf, unreachable } from '../../src/upstream/failures.ts';

const url = new URL('https://timeout.example.test/v1/providers/acme/widget/versions');
const answer = (statusCode: number, message: string) =>
  errorOf({ url, statusCode, headers: {}, text: JSON.stringify({ errors: [message] }), authorization: undefined }, '');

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
  const refused = unreachable(url, { code: 'ECONNREFUSED' });
  expect(refused.connection).toEqual({ reason: 'ECONNREFUSED', isTimeout: false, isAtProxy: false });
  const silent = unreachable(url, { code: 'ETIMEDOUT' }, new URL('http://proxy.example.test'));
  expect(silent.connection).toEqual({ reason: 'ETIMEDOUT', isTimeout: true, isAtProxy: true });
});

test('an error that wraps another one keeps its fields', () => {
  expect(new LarderError('UPSTREAM_UNREACHABLE', 'in a submodule', answer(429, 'wait')).answer?.status).toBe(429);
});

test('the line of a syntax error survives the copy that a worker thread sends', () => {
  const copy = structuredClone(syntaxErrorAt(7, 'a block is not closed'));
  expect(problemOf('main.tf', copy)).toEqual({ file: 'main.tf', line: 7, message: 'a block is not closed' });
  expect(problemOf('main.tf', new Error('404: no line'))).toEqual({ file: 'main.tf', message: '404: no line' });
});
