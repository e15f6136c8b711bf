import { setPriority } from 'node:os';
import { expect } from 'vitest';
import { runGit } from '../../src/upstream/git/process.ts';
import { temporaryDirectory, testWith } from '../support/resources.ts';

const test = testWith('git');

test('git gets no higher priority than the mirror has, which only root could give it', async () => {
  setPriority(19);
  const command = "cat; cut -d ' ' -f 19 /proc/$PPID/stat"; // the input ends after the priority is set
  expect(await runGit(temporaryDirectory(), ['-c', `alias.priority=!${command}`, 'priority'])).toBe('19');
});
