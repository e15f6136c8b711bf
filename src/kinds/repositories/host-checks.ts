import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { Pattern } from '../../address/pattern.ts';
import { LarderError } from '../../common/errors.ts';
import { hasGitCredentials } from '../../settings/schema.ts';
import { isPublicRegistry } from '../../terraform/sources.ts';
import { GITHUB_API, GITHUB_HOST } from '../../upstream/credentials/github-credential.ts';
import { connectionSteps } from '../../upstream/doctor/connection-steps.ts';
import type { Examination, Outcome, Step } from '../../upstream/doctor/examination.ts';
import { checkRateLimit } from '../../upstream/doctor/github-limits.ts';
import { gitUpstream, Remote, settingsOf } from '../../upstream/git/remote.ts';
import type { DoctorParts } from '../kind.ts';

export const GIT_MS = 30_000;

/** Checks the git hosts of the settings, and those of the URLs among the targets. @throws INVALID_ADDRESS */
export function examineGitHosts(parts: DoctorParts, targets: readonly string[]): Examination[] {
  const repositories = targets.filter(isRepositoryUrl).map(parseRepository);
  const hosts = new Set([...Object.keys(parts.config.git), ...repositories.map(({ host }) => host)]);
  const examinations = Array.from(hosts, (host) => ofGitHost(parts, host, repositories));
  return [...examinations, ...examineGitLimit(parts)];
}

/** Says which of GitHub's limits applies to git. Nearly all modules of the public registries are fetched from there. */
function examineGitLimit({ config, upstreamClient }: DoctorParts): Examination[] {
  const { github } = upstreamClient;
  const { url, token, tokenFile } = settingsOf(config.git, { host: GITHUB_HOST });
  const asksRegistry = Object.entries(config.upstreams.hosts).some(([name, { url }]) => isPublicRegistry(name) && !url);
  if (url || !(asksRegistry || github.isSet || Object.hasOwn(config.git, GITHUB_HOST))) return [];
  const credential = token || tokenFile ? `git.${GITHUB_HOST}.token` : github.isSet && `${github}`;
  const checkGit = async (): Outcome =>
    credential
      ? `public repositories are fetched with ${credential}, so the limit by IP address does not apply`
      : {
          warning:
            'git is limited by IP address, and GitHub does not say how much is left; set github.token or github.app',
        };
  const ofCredential: Step[] = [
    ...connectionSteps(upstreamClient, github.upstream, new URL(GITHUB_API)),
    ['rate limit', () => checkRateLimit(upstreamClient, github.upstream, `${github}`)],
  ];
  return [{ subject: 'GitHub', steps: github.isSet ? ofCredential : [], targets: [['limit for git', checkGit]] }];
}

export function isRepositoryUrl(target: string): boolean {
  return target.includes('://');
}

function parseRepository(text: string): URL {
  const url = URL.parse(text);
  if (url && /^(?:https|ssh):$/.test(url.protocol) && !url.password && !url.search) return url;
  throw new LarderError('INVALID_ADDRESS', 'write a repository like https://HOST/PATH.git, without a password');
}

function ofGitHost(parts: DoctorParts, host: string, named: URL[]): Examination {
  const { config, upstreamClient } = parts;
  const repositories = named.filter((url) => url.host === host);
  const settings = settingsOf(config.git, { host });
  const { url: replacementUrl, sshKey } = settings;
  const rights = { privateNetwork: Object.hasOwn(config.git, host), withheld: undefined };
  const options = { hosts: config.git, client: upstreamClient, rightsFor: () => rights };
  const list = async (url: URL): Outcome => {
    const scratch = await createScratch(parts);
    const remote = new Remote(url, { ...options, scratch, signal: AbortSignal.timeout(GIT_MS) });
    await remote.requireRefs(scratch).finally(() => rm(scratch, { recursive: true, force: true }));
    const address = url.host + url.pathname.replace(/(?:\.git)?\/?$/, '');
    const isServed = settings.serve?.some((text) => new Pattern(text, host).matches(address));
    return `git lists its branches and tags${isServed ? '' : `; clients cannot clone it until git.${host}.serve names it`}`;
  };
  const unserved =
    settings.serve?.length === 0 ? `; clients cannot clone from this host until you set git.${host}.serve` : '';
  const noRepository = async (): Outcome =>
    replacementUrl || hasGitCredentials(settings)
      ? { notChecked: `name a private repository, as in larder doctor https://${host}/acme/net.git${unserved}` }
      : 'none are set';
  const usesSsh = !replacementUrl && (sshKey || repositories.some(({ protocol }) => protocol === 'ssh:'));
  const url = new URL(replacementUrl ?? `https://${host}`);
  const listings = repositories.map((url): Step => [`repository ${url.pathname.slice(1)}`, () => list(url)]);
  return {
    subject: `git ${host}`,
    steps: usesSsh
      ? []
      : connectionSteps(upstreamClient, gitUpstream(upstreamClient.network.variables, host, settings, rights), url),
    targets: listings.length > 0 ? listings : [['credentials', noRepository]],
  };
}

/** Creates a temporary directory, if possible in the data directory, because /tmp may be read-only in a container. */
export function createScratch({ config, stateStore }: DoctorParts): Promise<string> {
  const data = stateStore.failure && !config.s3.bucket ? tmpdir() : config.data;
  const createIn = (directory: string): Promise<string> => mkdtemp(resolve(directory, 'larder-doctor-'));
  return createIn(join(data, 'partial'))
    .catch(() => createIn(data))
    .catch(() => createIn(tmpdir()))
    .catch(({ code }) => {
      const hint = 'check data, or set TMPDIR';
      throw new LarderError('STORAGE', `git needs a temporary directory, and none can be created: ${code}`, { hint });
    });
}
