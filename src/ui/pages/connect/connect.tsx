import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { githubStep, gitlabInclude, jobLines, SYSTEMS, setupLine } from '../../../connect/lines.ts';
import type { Connection } from '../../../connect/snippets.ts';
import { Choice, Snippet } from '../../components/components.tsx';
import type { PageProps } from '../../page.ts';
import { ByHand } from './connect-by-hand.tsx';
import { NetworkMirror } from './network-mirror.tsx';
import { OwnTokens } from './own-tokens.tsx';
import { Tools } from './tools.tsx';

const JOBS = { 'GitHub Actions': githubStep, GitLab: gitlabInclude, Other: jobLines };
const CLIS = { OpenTofu: 'tofu', Terraform: 'terraform' };
const OWN_SYSTEM = navigator.userAgent.includes('Windows')
  ? 'Windows'
  : navigator.userAgent.includes('Mac')
    ? 'macOS'
    : 'Linux';

/** Says how to use the mirror, to everybody. */
export function Connect(props: PageProps): VNode {
  const [token, setToken] = useState<string>();
  const connection = { ...props.connection, token };
  return (
    <>
      <h1>Connect</h1>
      <p class="lead">
        This mirror serves the providers and modules of {new Intl.ListFormat('en').format(connection.registries)}. What
        it has cached stays available when a registry is down.
      </p>
      {connection.needsToken && (
        <>
          <h2>Your token</h2>
          <OwnTokens onChange={setToken} />
        </>
      )}
      <NetworkMirror {...connection} />
      <Computer {...connection} />
      <Job {...props.connection} />
      <Tools connection={connection} />
      <h2>Without the script</h2>
      <details>
        <summary>Configure a CLI by hand</summary>
        <ByHand connection={connection} initialSystem={OWN_SYSTEM} />
      </details>
    </>
  );
}

function Computer(connection: Connection): VNode {
  const [system, setSystem] = useState<(typeof SYSTEMS)[number]>(OWN_SYSTEM);
  const { needsToken, token, gitHosts } = connection;
  const [script, dryRun, undo] =
    system === 'Windows' ? ['setup.ps1', '-DryRun', '-Undo'] : ['setup.sh', '--dry-run', '--undo'];
  return (
    <>
      <h2>Your computer</h2>
      <Choice name="System" options={SYSTEMS} value={system} onChange={setSystem} />
      <p>
        Run this{system === 'Windows' && ' in PowerShell'}.{' '}
        {needsToken && (token ? 'It contains your new token. ' : 'It asks for your token. ')}
        Then run <code>init</code> as always, in a new terminal. No configuration, module or lock file has to change.
      </p>
      <Snippet name={`command for ${system}`} text={setupLine(connection, system)} />
      <p class="note">
        <a href={script}>The script</a> configures OpenTofu, Terraform, {gitHosts.length > 0 && 'git, '}Terragrunt and
        the version managers, keeps what you have, and checks that the clients arrive here. It has{' '}
        <a href="#/manual/docs/scripts">options</a> such as <code>{dryRun}</code> and <code>{undo}</code>.
      </p>
    </>
  );
}

function Job(connection: Connection): VNode {
  const [system, setSystem] = useState<keyof typeof JOBS>('GitHub Actions');
  const [cli, setCli] = useState<keyof typeof CLIS>('OpenTofu');
  return (
    <>
      <h2>A CI job</h2>
      <div class="bar">
        <Choice name="CI system" options={['GitHub Actions', 'GitLab', 'Other']} value={system} onChange={setSystem} />
        <Choice name="Install" options={['OpenTofu', 'Terraform']} value={cli} onChange={setCli} />
      </div>
      <Snippet name="lines for the job" text={JOBS[system](connection, CLIS[cli])} />
      <p class="note">
        {system !== 'Other' && "YOUR-ORG/larder is your company's copy of Larder's repository. "}
        Name a version as in <code>{CLIS[cli]}@1.12.6</code>.{' '}
        {connection.needsToken &&
          (system === 'Other'
            ? "Put the job's OIDC token into LARDER_ID_TOKEN, or another token into LARDER_TOKEN."
            : 'The job sends its OIDC token, which an operator admits in access.issuers.')}
      </p>
    </>
  );
}
