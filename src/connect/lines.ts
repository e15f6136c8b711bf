import { quoteForPowerShell, wordForPowerShell, wordForSh } from './quote.ts';
import type { Connection } from './snippets.ts';

export const SYSTEMS = ['Linux', 'macOS', 'Windows'] as const;
export type System = (typeof SYSTEMS)[number];

/**
 * Returns the command that connects a machine. With the mirror's own CA, it runs the script only after it has compared
 * that CA with its digest. A token is in a variable, which no process list shows. Without one, the script asks for it.
 */
export function setupLine(connection: Connection, system: System, token?: string): string {
  if (system === 'Windows') return lineForPowerShell(connection, token);
  const { url, authoritySha256 } = connection;
  const shell = `${token ? `LARDER_TOKEN=${wordForSh(token)} ` : ''}sh`;
  const script = wordForSh(`${url}/setup.sh`);
  if (!authoritySha256) return `curl -fsS ${script} | ${shell}\n`;
  return `curl -fsSk -o larder-ca.pem ${wordForSh(`${url}/ca.pem`)} &&
echo '${authoritySha256}  larder-ca.pem' | ${system === 'macOS' ? 'shasum -a 256' : 'sha256sum'} -c &&
curl -fsS --cacert larder-ca.pem ${script} | ${shell}\n`;
}

function lineForPowerShell({ url, authoritySha256 }: Connection, token: string | undefined): string {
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

/** Where a company keeps its copy of Larder's repository. */
const REPOSITORY = 'YOUR-ORG/larder';

/** Returns the step of a GitHub workflow that connects the job and installs a CLI. */
export function githubStep({ url, needsToken, authoritySha256 }: Connection, cli: string): string {
  const inputs = { url, install: cli, 'ca-sha256': authoritySha256 };
  return `# .github/workflows/plan.yml${needsToken ? ', in a job with permissions: { id-token: write, contents: read }' : ''}
- uses: ${REPOSITORY}/deploy/github-action@main
  with: ${toYaml(inputs)}\n`;
}

/** Returns the lines of a GitLab pipeline that do the same. */
export function gitlabInclude({ url, authoritySha256 }: Connection, cli: string): string {
  const inputs = { url, install: cli, 'ca-sha256': authoritySha256 };
  return `# .gitlab-ci.yml
include:
  - { project: ${REPOSITORY}, file: deploy/gitlab-ci.yml, inputs: ${toYaml(inputs)} }
plan: { extends: .larder, script: [${cli.split('@')[0]} init] }\n`;
}

function toYaml(values: Record<string, string | undefined>): string {
  const entries = Object.entries(values).filter(([, value]) => value);
  return `{ ${entries.map(([name, value]) => `${name}: ${JSON.stringify(value)}`).join(', ')} }`;
}
