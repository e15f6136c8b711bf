/**
 * What a job keeps in place of a request's files: the addresses and constraints that they name. From these, another
 * replica continues the job, and `retry` repeats it.
 */
import type { CliName, Problem } from '../terraform/input.ts';
import type { Needs } from '../terraform/needs.ts';
import type { Selection } from '../terraform/tools/entries.ts';

/** What one run of `init` needs before it has fetched any module. Its constraints and those of its modules count together. */
export interface RecordedInit {
  readonly client: CliName;
  /** Empty for an entry of a list or an option. */
  readonly directory: string;
  readonly providers: { readonly source: string; readonly constraints: string }[];
  readonly modules: { readonly source: string; readonly constraints: string }[];
}

export interface RecordedProgram {
  readonly kind: 'clis' | 'tools';
  readonly name: string;
  readonly constraints: string;
  /** As in `ToolEntry`. */
  readonly only?: readonly string[] | undefined;
  readonly selection?: Selection | undefined;
}

/** The needs that a plan records while it reads the files. */
export interface Recording {
  readonly inits: RecordedInit[];
  readonly programs: RecordedProgram[];
  readonly problems: Problem[];
  readonly notes: string[];
}

/** With `recorded`, the lists and `files` are only for replicas of 0.4, which do not know that field. */
export interface JobNeeds extends Needs {
  readonly recorded?: Recording;
}

/** The end of an error message about something that cannot be known without the request's files. */
export const WITHOUT_FILES = 'a job that is continued or retried no longer has its files; run larder warm again';
