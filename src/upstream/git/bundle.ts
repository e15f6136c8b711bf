import { hash } from 'node:crypto';
import { mkdir, rm } from 'node:fs/promises';
import { findObjects, runGit } from './process.ts';

/** The object of each ref. HEAD comes first and the default branch second: a bundle has no other way to name that. */
export type Refs = ReadonlyMap<string, string>;

export async function listRefs(directory: string): Promise<Refs> {
  const listing = await runGit(directory, [
    'for-each-ref',
    '--sort=-HEAD',
    '--format=%(objectname) %(refname) %(HEAD)',
  ]);
  const [, head] = /^(\w+) \S+ \*/.exec(listing) ?? [];
  return parseRefs(head ? `${head} HEAD\n${listing}` : listing);
}

/** Returns a text that is the same for the same refs in the same order. */
export function fingerprint(refs: Refs): string {
  return hash('sha256', JSON.stringify([...refs]));
}

export async function writeBundle(directory: string, refs: Refs, file: string): Promise<void> {
  const input = `${[...refs.keys()].join('\n')}\n`;
  await runGit(directory, ['-c', 'pack.threads=1', 'bundle', 'create', '--quiet', file, '--stdin'], { input });
}

/**
 * Reads a bundle into an empty repository beside it. Git writes a bundle of damaged objects without noticing.
 * @throws GitError when it is damaged or incomplete
 */
export async function checkBundle(file: string): Promise<void> {
  const directory = `${file}.git`;
  try {
    await mkdir(directory);
    await runGit(directory, ['init', '--quiet', '--template=']);
    await readBundle(directory, file, true);
  } finally {
    await rm(directory, { recursive: true, force: true });
  }
}

/**
 * Reads a bundle into a bare repository. Git checks every object.
 * @param isNewer whether branches become exactly those of the bundle; otherwise no ref is deleted or set back
 * @returns the refs of the bundle
 */
export async function readBundle(directory: string, file: string, isNewer: boolean): Promise<Refs> {
  const theirs = parseRefs(await runGit(directory, ['bundle', 'list-heads', file]));
  const ours = await listRefs(directory);
  const wanted: string[] = [];
  for (const [name, object] of theirs) {
    const own = ours.get(name);
    if (name === 'HEAD' || own === object) continue;
    if (isNewer || !own || !(await isAncestor(directory, object, own))) wanted.push(`${name}:${name}`);
  }
  const input = `${[...wanted, ...(isNewer ? ['refs/heads/*:refs/heads/*'] : [])].join('\n')}\n`;
  const args = ['fetch', '--quiet', '--force', '--no-tags', '--prune', '--stdin', file];
  if (input.trim()) await runGit(directory, args, { input, env: { GIT_ALLOW_PROTOCOL: 'file' } });
  const [head] =
    [...theirs].find(([name, object]) => name.startsWith('refs/heads/') && object === theirs.get('HEAD')) ?? [];
  if (head) await runGit(directory, ['symbolic-ref', 'HEAD', head]);
  return theirs;
}

async function isAncestor(directory: string, object: string, other: string): Promise<boolean> {
  const [found] = await findObjects(directory, [object]);
  return found !== undefined && !(await runGit(directory, ['rev-list', '--max-count=1', object, `^${other}`]));
}

function parseRefs(listing: string): Refs {
  const lines = listing.matchAll(/^(\w+) (HEAD|refs\/(?:heads|tags|commits|lfs)\/[^ \n]+)/gm);
  return new Map(Array.from(lines, ([, object = '', name = '']) => [name, object]));
}
