/** Finds own modules in the tags of their repositories, so that the search lists them before their first download. */

import { posix } from 'node:path';
import { newestRelease, type Version } from '../../../address/version.ts';
import { unlessLate } from '../../../common/async.ts';
import { explain } from '../../../common/errors.ts';
import type { MirroredRepository } from '../../repositories/mirrored-repository.ts';
import type { TagList, TagLists } from './tag-lists.ts';
import type { Names, Templates } from './templates.ts';

/** How long after the start of a fetch a search still waits for it. */
const WAIT_MS = 3_000;
const CONFIGURATION_FILE = /\.(?:tf|tofu)(?:\.json)?$/;

/** A module and its newest version. */
export interface TaggedModule extends Names {
  readonly version: Version;
  /** The date of the tag, in milliseconds since the epoch. */
  readonly date: number;
}

/**
 * Lists the modules that a repository has at their newest tags. Binds no version. If neither the repository nor the tag
 * has the name of a module, each matching directory with a configuration file is a module.
 * @throws what git throws
 */
export async function findTaggedModules(
  templates: Templates,
  repository: MirroredRepository,
  tags: TagList,
): Promise<TaggedModule[]> {
  const ofRepository = templates.parseRepository(new URL(`https://${repository.address}`));
  if (!ofRepository) return [];
  const candidates = new Map<string, TaggedModule & { commit: string; directory: string }>();
  for (const group of tags.byModule(templates).values()) {
    const version = newestRelease(group.map(({ parsed }) => parsed.version));
    const tag = group.find(({ parsed }) => parsed.version === version);
    if (!tag || !version) continue;
    const { commit, date, parsed } = tag;
    const known = [ofRepository, parsed];
    const complete = templates.joinNames(known);
    const files = complete ? [] : await repository.listPaths(commit);
    const directories = new Set(files.filter((path) => CONFIGURATION_FILE.test(path)).map(posix.dirname));
    const all = [
      complete,
      ...[...directories].map((path) => templates.joinNames([...known, templates.parseDirectory(path)])),
    ];
    for (const names of all.filter((each) => each !== undefined)) {
      const directory = templates.directoryOf({ ...names, ...parsed });
      candidates.set(`${names.name}/${names.system}`, { ...names, version, date, commit, directory });
    }
  }
  const found = await repository.findDirectories([...candidates.values()]);
  return [...candidates.values()].filter((_, index) => found[index] !== undefined);
}

/** Keeps the modules of one monorepo in memory. Only a search makes it fetch the tags. */
export class MonorepoModules {
  private modules: readonly TaggedModule[] = [];
  private tags: TagList | undefined;
  private failure: { readonly at: number; readonly message: string } | undefined;
  private updating: { readonly since: number; readonly done: Promise<true> } | undefined;

  /** @param retryMs how long a failed fetch is not repeated */
  constructor(
    private readonly templates: Templates,
    private readonly openRepository: () => MirroredRepository,
    private readonly tagLists: TagLists,
    private readonly retryMs: number,
  ) {}

  /** Returns the modules of the last successful fetch. `problem` says why they may be out of date. Never rejects. */
  async read(): Promise<{ modules: readonly TaggedModule[]; problem: string | undefined }> {
    if (!this.updating && (!this.failure || performance.now() - this.failure.at > this.retryMs)) {
      const done = this.update().finally(() => {
        this.updating = undefined;
      });
      this.updating = { since: performance.now(), done };
    }
    const { updating } = this;
    const isLate = updating && !(await unlessLate(updating.since + WAIT_MS - performance.now(), updating.done));
    const problem = this.failure?.message ?? (isLate ? 'the repository is still being fetched' : undefined);
    return { modules: this.modules, problem };
  }

  private async update(): Promise<true> {
    try {
      const repository = this.openRepository();
      const tags = await this.tagLists.read(repository);
      if (tags !== this.tags) this.modules = await findTaggedModules(this.templates, repository, tags);
      this.tags = tags;
      this.failure = undefined;
    } catch (error) {
      this.failure = { at: performance.now(), message: explain(error) };
    }
    return true;
  }
}
