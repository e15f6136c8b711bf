import { Pattern } from '../../address/pattern.ts';
import { checkNamespaces } from '../../kinds/modules/own/check-settings.ts';
import { checkProviderNamespaces } from '../../kinds/providers/own/check-settings.ts';
import { checkRules, isOnRegistry, listRights } from '../../policy/rules/rules.ts';
import { loadSettings, type SettingsCheck } from '../../settings/load.ts';
import type { Report } from '../../settings/normalize.ts';
import type { Config } from '../../settings/schema.ts';
import { GITHUB_HOST, hasGitHubCredential } from '../../upstream/credentials/github-credential.ts';

/**
 * Reads the configuration file and the environment, with all checks.
 * @param onWarning is told what is accepted, but may not do what the user expects
 * @throws as `loadSettings`
 */
export function loadConfig(
  file: string | undefined,
  env: NodeJS.ProcessEnv,
  onWarning: (message: string) => void = () => {},
): Config {
  return loadSettings(file, env, checkPolicy, onWarning);
}

export const checkPolicy: SettingsCheck = (config, { fail, warn }) => {
  checkNamespaces(config, { fail, warn });
  checkProviderNamespaces(config, { fail, warn });
  checkPrivateGitHosts(config, fail);
  const problems = checkRules(config);
  for (const { path, message } of problems) fail(path, message);
  if (problems.length > 0) return; // the checks for warnings would fail on the same invalid patterns
  for (const { path, roles, addresses } of listRights(config)) {
    if (!addresses || !roles.includes('admin')) continue;
    warn(path, 'addresses limit only reading; with the role admin it can change everything');
  }
  const { releases, github } = config.tools;
  const hasToken = hasGitHubCredential(github) || (!github.url && hasGitHubCredential(config.github));
  for (const [index, release] of releases.entries()) {
    // Only a warning, because a mirror that is filled by import needs no token.
    if (release.private && !hasToken && !config.sealed)
      warn(
        ['tools', 'releases', index, 'private'],
        `a private repository cannot be fetched without ${github.url ? 'tools.github.token' : 'github.token or github.app'}`,
      );
  }
  for (const [index, { address }] of config.cooldown.patterns.entries()) {
    if (!isOnRegistry(new Pattern(address), config))
      warn(['cooldown', 'patterns', index], 'it names none of upstreams.hosts');
  }
};

function checkPrivateGitHosts({ git, github }: Config, fail: Report): void {
  for (const [name, host] of Object.entries(git)) {
    if (!host.private) continue;
    const path = ['git', name, 'private'];
    if (name !== GITHUB_HOST || host.url)
      fail(path, `it is only for ${GITHUB_HOST} without a url; set a token instead`);
    else if (host.token || host.tokenFile) fail(path, 'set one of private, token and tokenFile');
    else if (!hasGitHubCredential(github)) fail(path, 'it needs github.token or github.app');
  }
}
