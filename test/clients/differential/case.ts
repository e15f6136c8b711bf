import type { GitRepositories } from '../../support/git-host.ts';
import type { Handler, Registry } from '../../support/registry.ts';

export type Verdict = 'installs' | 'fails';

/** A row of the table in `clients.test.ts`. */
export interface Case {
  readonly name: string;
  /** Of the client when it asks the source itself; `installs` unless given. */
  readonly direct?: Verdict;
  /** Words in the table of docs/compatibility.md, when Larder deliberately comes to the other verdict or to other files. */
  readonly differs?: string;
  /** The installed paths that differ, when the verdict does not. */
  readonly except?: RegExp;
  /** Is in Larder's log. */
  readonly reason?: RegExp;
  /** Larder's settings for the case's host, below `upstreams.hosts` and below `git`. */
  readonly upstream?: object;
  readonly git?: object;
  /** Makes the sources, and returns what to install. */
  publish(world: World): Wanted | Promise<Wanted>;
}

export interface World {
  readonly registry: Registry;
  /** A registry and git host of this case alone. */
  readonly host: string;
  /** Served by every host, at paths with `.git/`. */
  readonly repositories: GitRepositories;
}

export interface Wanted {
  readonly providers?: string[];
  readonly modules?: string[];
  /** Runs `providers lock` for this platform instead of `init`, which knows only its own. */
  readonly lockFor?: string;
  /** For the client when it asks the source itself. */
  readonly env?: Record<string, string>;
  /** Gives the case a Larder of its own, with these variables and settings for its host. */
  readonly larder?: { env?: Record<string, string>; upstream?: object };
}

/** Changes the text of an answer. */
export function rewrite(change: (text: string) => string): Handler {
  return (_req, _res, next) =>
    next((body, res) => {
      res.removeHeader('content-length');
      return [Buffer.from(change(`${body}`))];
    });
}

/** Replaces fields of a JSON answer. */
export function withFields(fields: object): Handler {
  return rewrite((text) => JSON.stringify({ ...JSON.parse(text), ...fields }));
}

/** Publishes a provider at the host of a case. */
export function publishProvider({ registry, host }: World): Wanted {
  return { providers: [`${registry.provider(`${host}/acme/demo`)}`] };
}

/** Publishes a module at the host of a case. */
export function publishModule({ registry, host }: World, location: string): Wanted {
  return { modules: [registry.module(`${host}/acme/net/aws`, { '1.0.0': location })] };
}

/** The platform that the client installs, as in the path of a package document. */
export const OWN_PLATFORM = `${process.platform}/${process.arch === 'x64' ? 'amd64' : process.arch}`;
