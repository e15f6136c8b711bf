import { shellWord } from '../common/text.ts';
import { quoteForPowerShell, wordForPowerShell } from './quote.ts';
import type { Connection } from './snippets.ts';

export const SYSTEMS = ['Linux', 'macOS', 'Windows'] as const;
export type System = (typeof SYSTEMS)[number];

/**
 * Returns the command that connects a machine. With the mirror's own CA, it runs the script only after it has compared
 * that CA with its digest. A token is in a variable, which no process list shows. Without one, the script asks for it.
 */
export function setupLine(connection: Connection, system: System): string {
  return system === 'Windows' ? lineForPowerShell(connection) : `${lineForSh(connection, system, 'larder-ca.pem')}\n`;
}

/** @param file where the CA is saved, as the shell reads it between double quotes */
function lineForSh(connection: Connection, system: System, file: string): string {
  const word = file.includes('$') ? `"${file}"` : file;
  const { url, authoritySha256, token } = connection;
  const shell = `${token ? `LARDER_TOKEN=${shellWord(token)} ` : ''}sh`;
  const script = shellWord(`${url}/setup.sh`);
  if (!authoritySha256) return `curl -fsS ${script} | ${shell}`;
  return `curl -fsSk -o ${word} ${shellWord(`${url}/ca.pem`)} &&
echo "${authoritySha256}  ${file}" | ${system === 'macOS' ? 'shasum -a 256' : 'sha256sum'} -c &&
curl -fsS --cacert ${word} ${script} | ${shell}`;
}

function lineForPowerShell({ url, authoritySha256, token }: Connection): string {
  const script = wordForPowerShell(`${url}/setup.ps1`);
  const withToken = (command: string): string =>
    token
      ? `try { $env:LARDER_TOKEN = ${quoteForPowerShell(token)}; ${command} } finally { $env:LARDER_TOKEN = $null }`
      : command;
  if (!authoritySha256) return `${withToken(`irm ${script} | iex`)}\n`;
  // One statement, because PowerShell goes on with the next pasted line after an error.
  return `curl.exe -fsSk -o larder-ca.pem ${wordForPowerShell(`${url}/ca.pem`)}
if ((Get-FileHash larder-ca.pem).Hash -eq '${authoritySha256}') {
  ${withToken(`curl.exe -fsS --ssl-no-revoke --cacert larder-ca.pem ${script} | Out-String | iex`)}
} else { throw 'larder-ca.pem is not the CA of this mirror' }\n`;
}

/**
 * Returns the commands that connect a job of any CI system, and install a CLI. If the download or the script fails, the
 * file `env` is missing, and `set -e` stops the job before `init` can bypass the mirror.
 */
export function jobLines(connection: Connection, cli: string): string {
  const line = lineForSh({ ...connection, token: undefined }, 'Linux', '$larder/mirror-ca.pem');
  return `set -e\nlarder=$(mktemp -d)\n${line} -s -- --job "$larder" --install ${cli}\n. "$larder/env"\n`;
}

/** Where a company keeps its copy of Larder's repository. */
const REPOSITORY = 'YOUR-ORG/larder';

/** Returns the step of a GitHub workflow that connects the job and installs a CLI. */
export function githubStep(connection: Connection, cli: string): string {
  return `# .github/workflows/plan.yml${connection.needsToken ? ', in a job with permissions: { id-token: write, contents: read }' : ''}
- uses: ${REPOSITORY}/deploy/github-action@main
  with: ${inputsInYaml(connection, cli)}\n`;
}

/** Returns the lines of a GitLab pipeline that do the same. */
export function gitlabInclude(connection: Connection, cli: string): string {
  return `# .gitlab-ci.yml
include:
  - project: ${REPOSITORY}
    file: deploy/gitlab-ci.yml
    inputs: ${inputsInYaml(connection, cli)}
plan: { extends: .larder, script: [${cli.split('@')[0]} init] }\n`;
}

function inputsInYaml({ url, authoritySha256 }: Connection, cli: string): string {
  const entries = Object.entries({ url, install: cli, 'ca-sha256': authoritySha256 }).filter(([, value]) => value);
  return `{ ${entries.map(([name, value]) => `${name}: ${JSON.stringify(value)}`).join(', ')} }`;
}
