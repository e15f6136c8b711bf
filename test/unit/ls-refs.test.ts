import { setImmediate as nextTurn } from 'node:timers/promises';
import { setFlagsFromString } from 'node:v8';
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import { withTimeout } from '../../src/common/async.ts';
import { readRefs } from '../../src/upstream/git/ls-refs.ts';

const [COMMIT, TAG] = ['a'.repeat(40), 'b'.repeat(40)];
const packet = (text: string): string => `${(Buffer.byteLength(text) + 4).toString(16).padStart(4, '0')}${text}`;
const read = (answer: string): string | undefined => readRefs(Buffer.from(answer), ['refs/heads/', 'refs/tags/']);
const branch = packet(`${COMMIT} refs/heads/main\n`);

test('an answer to ls-refs reads like the output of ls-remote, without refs that were not asked for', () => {
  const answer = [
    packet(`${COMMIT} HEAD symref-target:refs/heads/größe\n`),
    packet(`${COMMIT} refs/heads/größe`), // the line break is optional
    packet(`${COMMIT} refs/pull/1/head\n`),
    packet(`${TAG} refs/tags/v1 unknown:attribute peeled:${COMMIT}\n`),
    '0000',
  ];
  expect(read(answer.join(''))?.split('\n')).toEqual([
    'ref: refs/heads/größe\tHEAD',
    `${COMMIT}\tHEAD`,
    `${COMMIT}\trefs/heads/größe`,
    `${TAG}\trefs/tags/v1`,
    `${COMMIT}\trefs/tags/v1^{}`,
  ]);
});

test.for([
  ['no bytes', ''],
  ['a list without its end', branch],
  ['a list that ends within a packet', branch + branch.slice(0, 20)],
  ['bytes after the end', `${branch}0000${branch}`],
  ['an error after some refs', `${branch}${packet('ERR try again')}0000`],
  ['a name with a line break', `${packet(`${COMMIT} refs/tags/a\n${TAG}\trefs/tags/b\n`)}0000`],
  ['a packet that is shorter than its length field', `${branch}00030000`],
  ['the advertisement of an older protocol', `${packet(`${COMMIT} HEAD\0multi_ack\n`)}0000`],
  ['a login page', '<html>Sign in</html>'],
])('%s is no list of refs', ([, answer = '']) => {
  expect(read(answer)).toBeUndefined();
});

test('the deadline for a list of refs survives a garbage collection', async () => {
  setFlagsFromString('--expose-gc');
  const signal = withTimeout(new AbortController().signal, 100);
  const aborted = new Promise((resolve) => signal.addEventListener('abort', resolve));
  await nextTurn(); // weak references hold until the turn ends
  runInNewContext('gc')();
  await aborted;
  expect(signal.reason.name).toBe('TimeoutError');
});
