import { LRUCache } from 'lru-cache';
import { hasCode } from '../../../common/errors.ts';
import { remember, upTo } from '../../../common/remember.ts';
import type { Tag } from '../../../upstream/git/tags.ts';
import type { MirroredRepository } from '../../repositories/mirrored-repository.ts';
import type { Refreshes } from './refreshes.ts';
import type { Names, ParsedTag, Templates } from './templates.ts';

/** A tag that names a version of a module. */
interface VersionTag extends Tag {
  readonly parsed: ParsedTag;
}

/** The tags that one fetch of a repository has found. */
export class TagList {
  /** By the key of a module. Several namespaces may share a repository. */
  private readonly indexes = new Map<Templates, Map<string, VersionTag[]>>();

  /**
   * @param asOf when the fetch began, in milliseconds since the epoch
   * @param refresh the number of the last refresh request before it
   */
  constructor(
    private readonly tags: readonly Tag[],
    readonly asOf: number,
    readonly refresh: number,
  ) {}

  of(templates: Templates, names: Names): readonly VersionTag[] {
    return this.byModule(templates).get(templates.keyOf(names)) ?? [];
  }

  /** Groups the tags by `Templates.keyOf`. Only the first call reads them all. */
  byModule(templates: Templates): ReadonlyMap<string, readonly VersionTag[]> {
    return remember(this.indexes, templates, () => {
      const byModule = new Map<string, VersionTag[]>();
      for (const tag of this.tags) {
        const parsed = templates.parseTag(tag.name);
        if (parsed) remember(byModule, templates.keyOf(parsed), () => []).push({ ...tag, parsed });
      }
      return byModule;
    });
  }

  /** Returns one of the tags if none of them fits the template, which is then probably wrong. */
  findUnfitting(templates: Templates): string | undefined {
    return this.tags.some(({ name }) => templates.parseTag(name)) ? undefined : this.tags.at(-1)?.name;
  }
}

interface Fetch {
  readonly list: Promise<TagList>;
  readonly asOf: number;
  readonly refresh: number;
  state: 'running' | 'done' | 'refused' | 'failed';
}

type Repository = Pick<MirroredRepository, 'address' | 'fetchTags' | 'hasClone'>;

/** Keeps the last fetch of each repository in memory, so that all modules of a monorepo share it. */
export class TagLists {
  private readonly fetches = new LRUCache<string, Fetch>(upTo(2_000));

  /**
   * @param freshMs how long the tags of a fetch are cached
   * @param refusedMs how long a refusal of the git host is cached
   */
  constructor(
    private readonly refreshes: Pick<Refreshes, 'lastFor'>,
    private readonly freshMs: number,
    private readonly refusedMs: number,
  ) {}

  /**
   * Returns the tags of a repository. Fetches them unless the last fetch is fresh, and began after the last refresh request.
   * @param newerThan the `asOf` of a list that the caller has, and that is not good enough
   * @throws as `MirroredRepository.fetchTags`
   */
  read(repository: Repository, newerThan = 0): Promise<TagList> {
    const refresh = this.refreshes.lastFor(repository.address);
    const last = this.fetches.get(repository.address);
    if (last && last.refresh >= refresh && this.isUsable(last, repository, newerThan)) return last.list;
    const asOf = Date.now();
    const list = repository.fetchTags().then((tags) => new TagList(tags, asOf, refresh));
    const fetch: Fetch = { list, asOf, refresh, state: 'running' };
    list.then(
      () => {
        fetch.state = 'done';
      },
      (error) => {
        fetch.state = hasCode(error, 'UPSTREAM_REFUSED', 'NOT_FOUND') ? 'refused' : 'failed';
      },
    );
    this.fetches.set(repository.address, fetch);
    return list;
  }

  private isUsable({ state, asOf }: Fetch, repository: Repository, newerThan: number): boolean {
    const ageMs = Math.abs(Date.now() - asOf); // the clock may have been ahead
    // Do not retry at once, because git hosts lock out an account that keeps sending a wrong token.
    if (state === 'refused') return ageMs < Math.min(this.freshMs, this.refusedMs);
    if (state === 'done') return ageMs < this.freshMs && asOf > newerThan && repository.hasClone();
    return state === 'running';
  }
}
