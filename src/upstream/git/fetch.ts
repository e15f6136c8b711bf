import { mkdtemp } from 'node:fs/promises';
import { join } from 'node:path';
import { hasCode, LarderError } from '../../common/errors.ts';
import { findCommit, type Revision } from './checkout.ts';
import { fetchLargeFiles } from './lfs.ts';
import { MOVES, MOVES_REFSPEC } from './moves.ts';
import { runGit } from './process.ts';
import { Remote, type RemoteOptions } from './remote.ts';

/** Refs that a host may not know although a clone does: commits, `origin/main`, `v1~1`, and names by `git describe`. */
const LOCAL_REF = /(?:^|-g)[0-9a-f]{4,40}$|(?:^|\/)origin\/|[~^]/i;
/** A line of `ls-remote` whose ref has no character with a meaning in a refspec. */
const PLAIN_REF = /^\w+\t(HEAD|refs\/(?:heads|tags)\/[\w/-]+(?:\.[\w-]+)*)$/m;

/**
 * Fetches one commit into a new repository in the scratch directory, without its history if the host allows that.
 * @throws as `Remote.run`
 */
export async function fetchRevision(url: URL, ref: string | undefined, options: RemoteOptions): Promise<Revision> {
  const remote = new Remote(url, options, ref);
  const directory = await mkdtemp(join(options.scratch, 'git-'));
  await remote.initialize(directory);
  let name = ref;
  try {
    await remote.fetch(directory, '--quiet', '--no-tags', '--depth=1', 'origin', ref ?? 'HEAD');
    name = 'FETCH_HEAD';
  } catch (error) {
    const needsAll = hasCode(error, 'NOT_FOUND')
      ? mayExist(ref, await remote.requireRefs(directory))
      : error instanceof LarderError && error.needsFullFetch;
    if (!needsAll) throw error;
    await fetchAll(remote, directory);
  }
  const commit = (await findCommit(directory, name))?.commit;
  if (!commit)
    throw new LarderError('NOT_FOUND', `git cannot fetch ${ref ?? 'HEAD'} of ${remote}: there is no such commit`);
  return { directory, commit, requireLargeFiles: (pointers) => fetchLargeFiles(remote, directory, pointers) };
}

/** Whether a ref may exist although the fetch reported it as missing, which also happens after a login page. */
function mayExist(ref: string | undefined, listed: string): boolean {
  if (ref === undefined) return false;
  const names = listed.split(/\s+/);
  return LOCAL_REF.test(ref) || [ref, `refs/heads/${ref}`, `refs/tags/${ref}`].some((name) => names.includes(name));
}

/**
 * Brings a bare repository up to date with all branches and tags. Deleted tags stay, as stored versions do.
 * @param firstAnswerMs how long the host may take to list its refs
 * @returns the refs that the host has, as `ls-remote` lists them
 * @throws as `Remote.run`
 */
export async function fetchAll(remote: Remote, directory: string, firstAnswerMs?: number): Promise<string> {
  const list = (): Promise<string> =>
    remote.listRefs(directory, ['refs/heads/', 'refs/tags/', `${MOVES}/`], firstAnswerMs);
  const listed = (await list()) || (await list()); // a gateway may send its login page only once
  if (!listed) throw remote.noRefs();
  const [, head] = /^ref: (refs\/\S+)\tHEAD$/m.exec(listed) ?? [];
  if (await isUpToDate(directory, listed, head)) return listed; // a fetch would list the refs again
  // With only patterns, a fetch that gets a login page succeeds and prunes all branches. An exact ref makes it fail.
  const exact = PLAIN_REF.exec(listed)?.slice(1) ?? [];
  // FETCH_HEAD would hold the URL, whose path may be secret.
  const options = ['--quiet', '--no-write-fetch-head', '--force', '--tags', '--prune'];
  const refspecs = ['refs/heads/*:refs/heads/*', MOVES_REFSPEC, ...exact];
  await remote.fetch(directory, ...options, 'origin', ...refspecs).catch((error) => {
    throw hasCode(error, 'NOT_FOUND') ? remote.noRefs() : error;
  });
  if (head) await runGit(directory, ['symbolic-ref', 'HEAD', head]);
  return listed;
}

/** Whether a fetch would change nothing. @param listed the output of `ls-remote` @param head the default branch */
async function isUpToDate(directory: string, listed: string, head: string | undefined): Promise<boolean> {
  const format = '--format=%(objectname)%09%(refname)%(if)%(HEAD)%(then)%0a%(refname)%(end)';
  const ours = new Set((await runGit(directory, ['for-each-ref', format, 'refs/heads', 'refs/tags'])).split('\n'));
  const theirs = new Set(listed.match(/^\w+\trefs\/(?:heads|tags|commits)\/[^\n^]+$/gm));
  const hasDeletedBranch = [...ours].some((line) => line.includes('\trefs/heads/') && !theirs.has(line));
  return (!head || ours.has(head)) && !hasDeletedBranch && [...theirs].every((line) => ours.has(line));
}
