import type { ModuleDetails } from './details.ts';
import { COMMIT, type ModuleRelease } from './record.ts';

/** These hosts have the web page of a repository at the same path as its ssh address. */
const PUBLIC_HOSTS = ['github.com', 'gitlab.com', 'bitbucket.org'];
const GITHUB_ARCHIVE = /^https:\/\/api\.github\.com\/repos\/([\w.-]+\/[\w.-]+)\/(?:tar|zip)ball\/([\w.+-]+)(?:\?|$)/;

/**
 * Returns the web page of the repository that a module comes from, and the revision in it. The URL uses HTTPS, and has no
 * user, password or query. Other archives than those of GitHub get no link, because their URLs may be signed.
 */
export function describeSource({
  location,
  isHidden,
}: ModuleRelease): Pick<ModuleDetails, 'repository' | 'commit' | 'ref'> {
  if (isHidden || !('source' in location)) return {}; // an imported version has no source
  const { source } = location;
  const [, archived, archivedRef] = ('archive' in source && GITHUB_ARCHIVE.exec(source.archive)) || [];
  const { git, ref } =
    'git' in source ? source : { git: archived && `https://github.com/${archived}`, ref: archivedRef };
  const url = URL.parse(git ?? '');
  if (!url || (url.protocol !== 'https:' && !PUBLIC_HOSTS.includes(url.hostname))) return {};
  const host = url.protocol === 'https:' ? url.host : url.hostname;
  const repository = `https://${host}${url.pathname.replace(/(?:\.git)?\/?$/, '')}`;
  return { repository, ...(COMMIT.test(ref ?? '') ? { commit: ref } : { ref }) };
}
