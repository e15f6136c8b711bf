import { expect, test } from 'vitest';
import { listMoves, noteMove } from '../../../src/upstream/git/moves.ts';
import { runGit } from '../../../src/upstream/git/process.ts';
import { temporaryDirectory } from '../../support/resources.ts';

test('a move is found at once, and also after git has packed the refs', async () => {
  const directory = temporaryDirectory();
  await runGit(directory, ['init', '--quiet', '--template=']);
  expect(await listMoves(directory)).toEqual([]);
  await runGit(directory, ['pack-refs', '--all']);
  expect(await listMoves(directory)).toEqual([]);

  const move = { address: 'git.example.test/acme/net', isPublic: false };
  await noteMove(directory, move);
  expect(await listMoves(directory)).toEqual([move]);
  await runGit(directory, ['pack-refs', '--all']);
  expect(await listMoves(directory)).toEqual([move]);
});
