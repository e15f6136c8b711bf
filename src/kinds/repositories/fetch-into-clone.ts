import { LarderError } from '../../common/errors.ts';
import { OPERATOR } from '../../policy/identity/client.ts';
import { noteMove } from '../../upstream/git/moves.ts';
import { LONGEST_GIT_MS } from '../../upstream/git/process.ts';
import { ALL_RIGHTS, Remote, type Rights } from '../../upstream/git/remote.ts';
import type { SharedParts } from '../kind.ts';
import { addressOf, isRepositoryPath } from './address.ts';
import type { Clones } from './clones.ts';

export interface FetchParts extends Pick<SharedParts, 'config' | 'policy' | 'upstreamClient'> {
  readonly clones: Clones;
  /** Whether `modules.namespaces` names a repository. It is then fetched with credentials, even if clients cannot clone it. */
  readonly hasOwnModules: (url: URL) => boolean;
}

/** Fetches from the remote into the directory of a clone. */
export type FetchWork = (remote: Remote, directory: string) => Promise<unknown>;

/**
 * Lets git fetch into the clone of a repository. Decides which credentials each redirect gets, and notes in the clone
 * where the repository has moved to.
 * @throws as `Remote.run`; BLOCKED; STORAGE
 */
export function fetchIntoClone(
  parts: FetchParts,
  repository: { readonly address: string; readonly url: URL },
  work: FetchWork,
  ref?: string,
): Promise<void> {
  const { upstreamClient: client, policy, config, clones, hasOwnModules } = parts;
  // A redirect must not open a repository that clients may not have by its own name.
  const rightsFor = (url: URL): Rights => {
    if (!isRepositoryPath(url))
      throw new LarderError(
        'UPSTREAM_INVALID',
        `${repository.address} redirects to a path that no repository can have`,
      );
    const refusal = policy.refusal(OPERATOR, { kind: 'repository', address: addressOf(url) });
    if (refusal?.code === 'BLOCKED') throw refusal;
    // The repository of own modules may have been renamed at its host.
    if (hasOwnModules(repository.url) && url.host === repository.url.host) return ALL_RIGHTS;
    const withheld = `it gets credentials only if git.${url.host}.serve names it`;
    return { privateNetwork: !refusal, withheld: refusal && withheld };
  };
  const beforeDownload = async (url: URL, directory: string): Promise<void> => {
    const address = url.host + client.network.secrets.hide(addressOf(url).slice(url.host.length), url.host);
    if (address.toLowerCase() === repository.address.toLowerCase()) return;
    await noteMove(directory, { address, isPublic: rightsFor(url).withheld !== undefined });
  };
  const options = {
    hosts: config.git,
    client,
    scratch: clones.scratch,
    rightsFor,
    beforeDownload,
    signal: AbortSignal.timeout(LONGEST_GIT_MS),
  };
  // Git has its own queue, so that clones do not wait for archives.
  const queue = client.queueOf(`git ${repository.url.host}`);
  return clones.change(repository.address, (directory) =>
    queue.execute(() => work(new Remote(repository.url, options, ref), directory)),
  );
}
