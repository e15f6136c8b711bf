import { homedir } from 'node:os';
import type { Piscina } from 'piscina';
import { TIMING, type Timing } from './timing.ts';

/** What a Larder takes from the process that runs it. Tests give each Larder its own, so several fit into one process. */
export interface Environment {
  /** The release of Larder, such as `0.4.0`. */
  readonly version: string;
  /** The environment variables, which name the egress proxy, the trusted CAs and the home directory. */
  readonly variables: NodeJS.ProcessEnv;
  readonly log: NodeJS.WritableStream & { readonly isTTY?: boolean };
  /** The directory of the built files that are loaded by path: `worker.js`, the web UI and the set-up scripts. */
  readonly programDirectory: string;
  readonly timing: Timing;
  /** Replaces `new Piscina`. Tests share their worker threads, because a thread takes 0.5 s to load the HCL parser. */
  readonly createThreads?: CreateThreads;
}

export type CreateThreads = (options: ConstructorParameters<typeof Piscina>[0]) => Pick<Piscina, 'run' | 'destroy'>;

export function processEnvironment(version: string): Environment {
  return {
    version,
    variables: process.env,
    log: process.stderr,
    programDirectory: import.meta.dirname,
    timing: TIMING,
  };
}

/** Returns the user's home directory. @throws when the user has none */
export function homeOf(variables: NodeJS.ProcessEnv): string {
  return variables['HOME'] || homedir();
}
