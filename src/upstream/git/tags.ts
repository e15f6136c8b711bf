import { runGit } from './process.ts';

export interface Tag {
  /** Without `refs/tags/`. */
  readonly name: string;
  /** The object that the tag points to, also through an annotated tag. In rare cases it is not a commit. */
  readonly commit: string;
  /** The date of an annotated tag, or else of its commit, in milliseconds since the epoch; 0 when it has none. */
  readonly date: number;
}

/**
 * Lists the tags that a host has. The local repository also has those that the host has deleted.
 * @param listed what `fetchAll` has returned
 */
export async function listTags(directory: string, listed: string): Promise<Tag[]> {
  // An annotated tag has a second line, with `^{}`, which replaces the first one here.
  const lines = listed.matchAll(/^(\w+)\trefs\/tags\/([^\n^]+)/gm);
  const commits = new Map(Array.from(lines, ([, commit = '', name = '']) => [name, commit]));
  const local = await runGit(directory, ['for-each-ref', '--format=%(creatordate:unix) %(refname)', 'refs/tags']);
  return Array.from(local.matchAll(/^(\d*) refs\/tags\/([^\n]+)/gm)).flatMap(([, seconds, name = '']) => {
    const commit = commits.get(name);
    return commit ? [{ name, commit, date: Number(seconds) * 1_000 }] : [];
  });
}

/**
 * Makes sure that the repository and its bundles keep all tagged commits, also after their tags have moved. Only a commit
 * that is in the history of no other kept one needs a ref for that.
 */
export async function keepTaggedCommits(directory: string): Promise<void> {
  const unkept = await runGit(directory, ['rev-list', '--children', '--tags', '--not', '--glob=refs/commits/*']);
  const childless = unkept.match(/^\w+$/gm) ?? [];
  const input = childless.map((commit) => `update refs/commits/${commit} ${commit}\n`).join('');
  if (!input) return;
  await runGit(directory, ['update-ref', '--stdin'], { input });
  await runGit(directory, ['pack-refs', '--all']); // or each later command reads a file for each tag
}
