import { hash } from 'node:crypto';
import { mkdir, rm } from 'node:fs/promises';
import { findObjects, runGit } from './process.ts';

/** The refs that a bundle has, below `refs/`. */
const PREFIXES = ['heads', 'tags', 'commits', 'lfs'];
const REF_LINE = new RegExp(`^(\\w+) (HEAD|refs/(?:${PREFIXES.join('|')})/[^ \\n]+)`, 'gm');
const FROM_FILE = { GIT_ALLOW_PROTOCOL: 'file' };

/** Maps refs to objects. HEAD is first and the default branch second: a bundle has no other way to name that branch. */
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
    // Unlike a fetch, a clone writes all refs into one file.
    await runGit(directory, ['clone', '--quiet', '--mirror', '--template=', file, 'copy'], { env: FROM_FILE });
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
  const differing = [...theirs].filter(([name, object]) => name !== 'HEAD' && ours.get(name) !== object);
  const kept: string[] = [];
  for (const [name, object] of isNewer ? [] : differing) {
    const own = ours.get(name);
    if (own && (await isAncestor(directory, object, own))) kept.push(name);
  }
  const deleted = [...ours.keys()].filter((name) => isNewer && name.startsWith('refs/heads/') && !theirs.has(name));
  if (deleted.length > 0)
    await runGit(directory, ['update-ref', '--stdin'], { input: deleted.map((name) => `delete ${name}\n`).join('') });
  // With patterns, because git compares each refspec with each ref: one for each of 5,000 tags takes 40 s.
  const refspecs = [
    ...PREFIXES.map((prefix) => `refs/${prefix}/*:refs/${prefix}/*`),
    ...kept.map((name) => `^${name}`),
  ];
  const args = ['fetch', '--quiet', '--force', '--no-tags', '--stdin', file];
  if (differing.length > kept.length)
    await runGit(directory, args, { input: `${refspecs.join('\n')}\n`, env: FROM_FILE });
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
  const lines = listing.matchAll(REF_LINE);
  return new Map(Array.from(lines, ([, object = '', name = '']) => [name, object]));
}
