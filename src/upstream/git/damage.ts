import { GitError, runGit } from './process.ts';

/** A time limit for the check. Git finds a damaged ref or pack at once, so it need not finish a large repository. */
const LONGEST_MS = 2_000;
const IS_NO_DAMAGE = /Permission denied|dubious ownership|out of memory|Too many open files|Input\/output error/i;

/** Returns what git says about damage to a repository, such as files that a crash has emptied; undefined if it finds none. */
export async function findDamage(directory: string): Promise<string | undefined> {
  try {
    await runGit(directory, ['rev-list', '--objects', '--all', '--quiet'], { signal: AbortSignal.timeout(LONGEST_MS) });
  } catch (error) {
    if (!(error instanceof GitError)) throw error;
    if (/^fatal: /m.test(error.stderr) && !IS_NO_DAMAGE.test(error.stderr)) return error.stderr.slice(0, 300);
  }
}
