/** Finds directories in commits, ignoring case. */
import { buffer } from 'node:stream/consumers';
import { findObjects, GitError, streamGit } from './process.ts';

export interface DirectoryAt {
  readonly commit: string;
  /** Empty for the top. */
  readonly directory: string;
}

/** Limits the memory for a repository with thousands of tags. */
const TREES_PER_RUN = 500;

/**
 * Returns each directory as its commit spells it; undefined when the commit lacks it. The given spelling comes first, and
 * then the first one in git's order. Git runs a few times for each level of the paths, not for each commit.
 * @throws as `streamGit`
 */
export async function findDirectories(
  repository: string,
  wanted: readonly DirectoryAt[],
): Promise<(string | undefined)[]> {
  const find = (places: readonly DirectoryAt[]): Promise<(string | undefined)[]> =>
    findObjects(
      repository,
      places.map(({ commit, directory }) => `${commit}^{commit}:${directory}`),
    );
  const objects = await find(wanted);
  const found = wanted.map(({ directory }, index) => (objects[index] ? directory : undefined));
  const missing = wanted.flatMap(({ commit, directory }, index) => {
    const slash = directory.lastIndexOf('/');
    const parent = { commit, directory: directory.slice(0, Math.max(0, slash)) };
    return objects[index] || directory === '' ? [] : { index, parent, name: directory.slice(slash + 1) };
  });
  if (missing.length === 0) return found;

  const spellings = await findDirectories(
    repository,
    missing.map(({ parent }) => parent),
  );
  const searches = missing.flatMap((search, index) => {
    const directory = spellings[index];
    return directory === undefined ? [] : { ...search, parent: { ...search.parent, directory } };
  });
  for (let start = 0; start < searches.length; start += TREES_PER_RUN) {
    const batch = searches.slice(start, start + TREES_PER_RUN);
    const trees = await find(batch.map(({ parent }) => parent));
    const namesByTree = await listTrees(repository, [...new Set(trees.flatMap((tree) => tree ?? []))]);
    for (const [position, { index, parent, name }] of batch.entries()) {
      const names = namesByTree.get(trees[position] ?? '') ?? [];
      const spelling = names.includes(name) ? name : names.find((each) => each.toLowerCase() === name.toLowerCase());
      if (spelling) found[index] = parent.directory === '' ? spelling : `${parent.directory}/${spelling}`;
    }
  }
  return found;
}

/** Returns the names in each tree that are no regular files, with one run of git. Other objects have no names. */
async function listTrees(repository: string, objects: readonly string[]): Promise<Map<string, string[]>> {
  const output = await buffer(streamGit(repository, ['cat-file', '--batch'], { input: objects.join('\n') }));
  const namesByTree = new Map<string, string[]>();
  let position = 0;
  // Each is a line `OBJECT TYPE SIZE`, the bytes, and a line break. An entry of a tree is `MODE NAME\0` and a binary hash.
  for (const object of objects) {
    const start = output.indexOf('\n', position) + 1;
    const header = output.toString('latin1', position, start);
    const [, type, size] = /^\w+ (\w+) (\d+)\n$/.exec(header) ?? [];
    if (size === undefined) throw new GitError(header);
    const tree = output.subarray(start, type === 'tree' ? start + Number(size) : start);
    const names: string[] = [];
    for (let at = 0, end = tree.indexOf(0); end >= 0; at = end + 1 + object.length / 2, end = tree.indexOf(0, at)) {
      const entry = tree.toString('utf8', at, end);
      if (!entry.startsWith('100')) names.push(entry.slice(entry.indexOf(' ') + 1));
    }
    namesByTree.set(object, names);
    position = start + Number(size) + 1;
  }
  return namesByTree;
}
