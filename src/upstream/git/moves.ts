/**
 * Notes in a repository which other addresses its content came from, after its host has redirected to them. The notes
 * are refs, so they travel with the content: in bundles to replicas and exports, and by fetches along a chain.
 */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { runGit } from './process.ts';

/** Below `refs/commits`, which replicas of 0.3 keep when they write a bundle. */
export const MOVES = 'refs/commits/moved';
/** Fetches the notes of an upstream Larder into a separate prefix, so that `--prune` keeps this mirror's own notes. */
export const MOVES_REFSPEC: string = `${MOVES}/*:${MOVES}/upstream/*`;

export interface Move {
  /** Such as `github.com/acme/net`. */
  readonly address: string;
  /** Whether it was fetched without the credentials of its host. */
  readonly isPublic: boolean;
}

export async function noteMove(directory: string, { address, isPublic }: Move): Promise<void> {
  // A ref cannot hold every character, and each of its parts is the name of a file.
  const name = Buffer.from(address)
    .toString('hex')
    .replace(/.{200}(?=.)/g, '$&/');
  const empty = await runGit(directory, ['hash-object', '-w', '--stdin']);
  await runGit(directory, ['update-ref', `${MOVES}/${isPublic ? 'public' : 'served'}/${name}/to`, empty]);
}

/** Reads git's files without starting git, because this runs for each client request and few repositories have moved. */
async function mayHaveMoves(directory: string): Promise<boolean> {
  // Loose refs come first: git writes a ref to `packed-refs` before it removes the ref's own file.
  if (existsSync(join(directory, MOVES)) || existsSync(join(directory, 'reftable'))) return true;
  return readFile(join(directory, 'packed-refs')).then(
    (packed) => packed.includes(` ${MOVES}/`),
    (error: NodeJS.ErrnoException) => error.code !== 'ENOENT',
  );
}

export async function listMoves(directory: string): Promise<Move[]> {
  if (!(await mayHaveMoves(directory))) return [];
  const refs = await runGit(directory, ['for-each-ref', '--format=%(refname)', MOVES]);
  return Array.from(refs.matchAll(/\/(public|served)\/([\da-f/]+)\/to$/gm), ([, access, name = '']) => ({
    address: Buffer.from(name.replaceAll('/', ''), 'hex').toString(),
    isPublic: access === 'public',
  }));
}
