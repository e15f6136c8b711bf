import { bulkhead } from 'cockatiel';
import * as z from 'zod';
import type { Version } from '../../../address/version.ts';
import { groupBy } from '../../../common/remember.ts';
import { updateText } from '../../../storage/file-lock.ts';
import { parseStored } from '../../../storage/state.ts';
import type { StateStore } from '../../../storage/state-store.ts';
import { taggedSchema } from '../record.ts';

/** Below `state/`, so that `limits.disk` never removes a binding, and a backup of the state has them all. */
const ROOT = 'state/own-modules';
const SUFFIX = '.json';
const DAMAGED_HINT =
  'correct or restore the file. If you remove it instead, each version is bound to the commit that its tag has then';

const bindingSchema = taggedSchema.extend({
  /** The module's directory in the repository; empty for the root. */
  directory: z.string(),
  /** The date of the tag, in milliseconds since the epoch. */
  date: z.number(),
  /** The tags of this version that were last seen at another commit. */
  conflicts: z.array(taggedSchema).optional(),
});
const boundSchema = z.record(z.string(), bindingSchema);

/** The commit and directory that a version of an own module is permanently bound to. */
type Binding = z.infer<typeof bindingSchema>;
/** The bindings of one module. */
export type Bound = Readonly<Record<Version, Binding>>;
/** A directory at a commit. */
export type FilesInGit = Pick<Binding, 'commit' | 'directory'>;
export type Candidate = Omit<Binding, 'conflicts'> & { readonly version: Version };

/**
 * Binds the versions that are not bound yet, and notes which tags disagree with a binding. Of `1.0.0` and `v1.0.0`, the
 * second tag wins.
 * @param candidates all tags that the module has now
 */
export function bind(bound: Bound, candidates: readonly Candidate[]): Bound {
  const inOrder = candidates.toSorted((a, b) => b.tag.length - a.tag.length || (a.tag < b.tag ? -1 : 1));
  const byVersion = groupBy(inOrder, ({ version }) => version);
  const result: Record<Version, Binding> = {};
  for (const version of new Set([...Object.keys(bound), ...byVersion.keys()])) {
    const tags = byVersion.get(version) ?? [];
    const binding = bound[version] ?? tags[0];
    if (!binding) continue;
    const { tag, commit, directory, date } = binding;
    const conflicts = tags.filter((other) => other.commit !== commit).map(({ tag, commit }) => ({ tag, commit }));
    result[version] = { tag, commit, directory, date, ...(conflicts.length > 0 && { conflicts }) };
  }
  return result;
}

export function shortCommit(commit: string): string {
  return commit.slice(0, 12);
}

/** Returns the command that ends the binding of a version. */
export function rebindCommand(address: string, version: Version): string {
  return `larder purge --rebind '${address} ${version}'`;
}

export function isSameFiles(one: FilesInGit, other: FilesInGit): boolean {
  return one.commit === other.commit && one.directory === other.directory;
}

export function describeFiles({ commit, directory }: FilesInGit): string {
  return `${shortCommit(commit)} ${directory}`.trim();
}

/** Returns one sentence for each tag that disagrees with the binding of a version. */
export function describeConflicts(address: string, version: Version, binding: Binding): string[] {
  const kept = `${address} ${version} stays at commit ${shortCommit(binding.commit)}`;
  const purge = rebindCommand(address, version);
  return (binding.conflicts ?? []).map(({ tag, commit }) =>
    tag === binding.tag
      ? `${kept}, although its tag ${tag} has moved to ${shortCommit(commit)}; move the tag back, or accept it with ${purge}`
      : `${kept} of the tag ${binding.tag}, although the tag ${tag} is at ${shortCommit(commit)}; delete ${tag}, or delete ${binding.tag} and run ${purge}`,
  );
}

/**
 * Keeps the bindings of each own module in one file. A module is named by its path, `NAMESPACE/NAME/SYSTEM`, so that its
 * bindings also hold after the mirror has got another hostname. Every method throws STORAGE: a file that is unreachable or
 * damaged never counts as empty.
 */
export class Bindings {
  /** The results of the last `readAll`, by file. */
  private known = new Map<string, { stamp: string; bound: Bound }>();

  /** @param listEarlier returns the names that a namespace has had before, the latest first */
  constructor(
    private readonly store: StateStore,
    private readonly listEarlier: (namespace: string) => readonly string[] = () => [],
  ) {}

  /** A module without a file has the bindings that it had under an earlier name of its namespace. */
  async read(module: string): Promise<Bound> {
    const [namespace = '', ...rest] = module.split('/');
    for (const each of [namespace, ...this.listEarlier(namespace)]) {
      const file = bindingsPath([each, ...rest].join('/'));
      const text = await this.store.readText(file);
      if (text !== undefined) return parse(file, text);
    }
    return {};
  }

  /** Changes the stored bindings, under a lock that excludes other replicas. Returns the new bindings. */
  async update(module: string, change: (bound: Bound) => Bound): Promise<Bound> {
    const file = bindingsPath(module);
    const inherited = await this.read(module);
    const changeText = (text: string | undefined): string =>
      JSON.stringify(change(text === undefined ? inherited : parse(file, text)));
    const text = await this.store.write((files) => updateText(files, file, changeText));
    this.known.delete(file);
    return parse(file, text);
  }

  /** Ends the bindings of some versions. */
  async remove(module: string, versions: readonly Version[]): Promise<void> {
    const ending = new Set(versions);
    await this.update(module, (bound) =>
      Object.fromEntries(Object.entries(bound).filter(([each]) => !ending.has(each))),
    );
  }

  /** Returns all readable bindings by module, and the errors of the others. Reads only the files that have changed. */
  async readAll(): Promise<{ modules: Map<string, Bound>; failures: unknown[] }> {
    const [modules, failures] = [new Map<string, Bound>(), [] as unknown[]];
    const known: Bindings['known'] = new Map();
    const limit = bulkhead(16, Number.POSITIVE_INFINITY);
    const read = async (file: string, stamp: string): Promise<void> => {
      const module = file.slice(ROOT.length + 1, -SUFFIX.length);
      const last = this.known.get(file);
      const bound = last?.stamp === stamp ? last.bound : await limit.execute(() => this.read(module));
      known.set(file, { stamp, bound });
      modules.set(module, bound);
    };
    const reads: Promise<unknown>[] = [];
    for (const { path, size, modifiedAt, tag } of await this.store.list(ROOT)) {
      if (path.endsWith(SUFFIX))
        reads.push(read(path, `${size} ${modifiedAt} ${tag}`).catch((error) => failures.push(error)));
    }
    await Promise.all(reads);
    this.known = known;
    return { modules, failures };
  }
}

function parse(file: string, text: string): Bound {
  return parseStored(file, boundSchema, text, DAMAGED_HINT);
}

export function bindingsPath(module: string): string {
  return `${ROOT}/${module}${SUFFIX}`;
}
