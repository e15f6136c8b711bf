import { setPriority } from 'node:os';
import { expect, test } from 'vitest';
import { runGit } from '../../src/upstream/git/process.ts';
import { temporaryDirectory } from '../support/resources.ts';

// It lowers the priority of its process for good, so it cannot share one with other test files.
test('git gets no higher priority than the mirror has, which only root could give it', async () => {
  setPriority(19);
  const command = "cat; cut -d ' ' -f 19 /proc/$PPID/stat"; // the input ends after the priority is set
  expect(await runGit(temporaryDirectory(), ['-c', `alias.priority=!${command}`, 'priority'])).toBe('19');
});
