import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Pattern } from '../../address/pattern.ts';
import { LarderError } from '../../errors.ts';
import { connectionSteps } from '../../upstream/connection-steps.ts';
import type { Examination, Outcome, Step } from '../../upstream/examination.ts';
import { gitUpstream, Remote, settingsOf } from '../../upstream/git/remote.ts';
import type { DoctorParts } from '../kind.ts';

export const GIT_MS = 30_000;

/** Checks the git hosts of the settings, and those of the URLs among the targets. @throws INVALID_ADDRESS */
export function examineGitHosts(parts: DoctorParts, targets: readonly string[]): Examination[] {
  const repositories = targets.filter(isRepositoryUrl).map(parseRepository);
  const hosts = new Set([...Object.keys(parts.config.git), ...repositories.map(({ host }) => host)]);
  return Array.from(hosts, (host) =>
    ofGitHost(
      parts,
      host,
      repositories.filter((url) => url.host === host),
    ),
  );
}

export function isRepositoryUrl(target: string): boolean {
  return target.includes('://');
}

function parseRepository(text: string): URL {
  const url = URL.parse(text);
  if (url && /^(?:https|ssh):$/.test(url.protocol) && !url.password && !url.search) return url;
  throw new LarderError('INVALID_ADDRESS', 'write a repository like https://HOST/PATH.git, without a password');
}

function ofGitHost(parts: DoctorParts, host: string, repositories: URL[]): Examination {
  const { config, client } = parts;
  const settings = settingsOf(config.git, { host });
  const { url: standIn, token, tokenFile, sshKey } = settings;
  const rights = { privateNetwork: Object.hasOwn(config.git, host), withheld: undefined };
  const options = { hosts: config.git, client, rightsFor: () => rights };
  const list = async (url: URL): Outcome => {
    const scratch = await createScratch(parts);
    const remote = new Remote(url, { ...options, scratch, signal: AbortSignal.timeout(GIT_MS) });
    await remote.requireRefs(scratch).finally(() => rm(scratch, { recursive: true, force: true }));
    const address = url.host + url.pathname.replace(/(?:\.git)?\/?$/, '');
    const isServed = settings.serve?.some((text) => new Pattern(text, host).matches(address));
    return `git lists its branches and tags${isServed ? '' : `; clients cannot clone it until git.${host}.serve names it`}`;
  };
  const noRepository = async (): Outcome =>
    standIn || token || tokenFile || sshKey
      ? { notChecked: `name a private repository, as in larder doctor https://${host}/acme/net.git` }
      : 'none are set';
  const usesSsh = !standIn && (sshKey || repositories.some(({ protocol }) => protocol === 'ssh:'));
  const url = new URL(standIn ?? `https://${host}`);
  const listings = repositories.map((url): Step => [`repository ${url.pathname.slice(1)}`, () => list(url)]);
  return {
    subject: `git ${host}`,
    steps: usesSsh ? [] : connectionSteps(client, gitUpstream(client.network.variables, host, settings, rights), url),
    targets: listings.length > 0 ? listings : [['credentials', noRepository]],
  };
}

/** Creates a temporary directory, if possible in the data directory, because /tmp may be read-only in a container. */
export function createScratch({ config, store }: DoctorParts): Promise<string> {
  const data = store.failure && !config.s3.bucket ? tmpdir() : config.data;
  const createIn = (directory: string): Promise<string> => mkdtemp(resolve(directory, 'larder-doctor-'));
  return createIn(join(data, 'partial'))
    .catch(() => createIn(data))
    .catch(() => createIn(tmpdir()))
    .catch(({ code }) => {
      const hint = 'check data, or set TMPDIR';
      throw new LarderError('STORAGE', `git needs a temporary directory, and none can be created: ${code}`, { hint });
    });
}
