import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { renovate, renovateBot } from '../../../connect/renovate.ts';
import {
  type Connection,
  gitConfig,
  tenv,
  terragrunt,
  terragruntCredentials,
  tfenv,
} from '../../../connect/snippets.ts';
import { Choice, Snippet } from '../../components/components.tsx';

const TOOLS = { Renovate, Trivy, git: Git, Terragrunt, tenv: Tenv, tfenv: Tfenv };
type Name = keyof typeof TOOLS;
const SET_BY_SCRIPT: readonly Name[] = ['git', 'Terragrunt', 'tenv', 'tfenv'];

/** Says how to connect the tools that are used beside the CLIs. */
export function Tools({ connection }: { connection: Connection }): VNode {
  const names = (Object.keys(TOOLS) as Name[]).filter((name) => name !== 'git' || connection.gitHosts.length > 0);
  const [name, setName] = useState(names[0] as Name);
  const Tool = TOOLS[name];
  return (
    <>
      <h2>Other tools</h2>
      <Choice name="Tool" options={names} value={name} onChange={setName} />
      {SET_BY_SCRIPT.includes(name) && <p class="note">The set-up script does this for you.</p>}
      <Tool {...connection} />
      <p class="note">
        The manual has <a href="#/manual/docs/integrations">more clients, CI systems and containers</a>.
      </p>
    </>
  );
}

function Git(connection: Connection): VNode {
  return (
    <>
      <p>
        Put this into <code>~/.gitconfig</code>. Module sources such as <code>github.com/acme/net</code> then come from
        the mirror, too:
      </p>
      <Snippet name="git configuration" text={gitConfig(connection)} />
      <p class="note">
        {connection.hasOwnAuthority && 'Replace /path/to with the directory of the certificate. '}
        Every clone and fetch from these hosts then goes through the mirror. Pushes still go directly to the git host.
      </p>
    </>
  );
}

function Terragrunt(connection: Connection): VNode {
  return (
    <>
      <p>
        Terragrunt uses the CLI configuration, except for <code>tfr://</code> sources. Write them without a host, as{' '}
        <code>tfr:///NAMESPACE/NAME/SYSTEM</code>, and set this:
      </p>
      <Snippet name="Terragrunt variables" text={terragrunt(connection)} />
      <p class="note">
        With <code>TG_PROVIDER_CACHE=1</code>, use <code>host</code> blocks alone. Beside a <code>network_mirror</code>,
        Terragrunt requests modules from the public registry{connection.needsToken && ', and sends it your token'}.
      </p>
      {connection.needsToken && (
        <>
          <p class="notice warning">
            Without this variable, or with a source such as <code>tfr://registry.terraform.io/…</code>, Terragrunt sends
            your token for this mirror to the public registry. Set the variable and change those sources first.
          </p>
          <p>
            For <code>tfr:///</code> and <code>TG_PROVIDER_CACHE=1</code>, add this to the CLI configuration:
          </p>
          <Snippet name="Terragrunt credentials" text={terragruntCredentials(connection)} />
        </>
      )}
    </>
  );
}

function Renovate(connection: Connection): VNode {
  return (
    <>
      <p>
        Put this into <code>renovate.json</code> of a repository that uses OpenTofu:
      </p>
      <Snippet name="Renovate configuration for OpenTofu" text={renovate(connection, 'tofu')} />
      <p>For a repository that uses Terraform, use this instead:</p>
      <Snippet name="Renovate configuration for Terraform" text={renovate(connection, 'terraform')} />
      <p>
        Add this to the configuration of the bot itself
        {connection.hasOwnAuthority && ', and name the certificate in NODE_EXTRA_CA_CERTS'}:
      </p>
      <Snippet name="Configuration of the Renovate bot" text={renovateBot(connection)} />
      {connection.needsToken && (
        <p class="note">
          Give the bot a token of its own, not yours. An operator creates it with{' '}
          <code>larder create-token renovate</code>.
        </p>
      )}
    </>
  );
}

function Trivy(): VNode {
  return (
    <>
      <p>
        Trivy ignores the CLI configuration. It skips modules that it cannot fetch, and the scan passes. Install them
        first:
      </p>
      <Snippet name="Trivy commands" text={'terraform get && trivy config .\n'} />
    </>
  );
}

function Tenv(connection: Connection): VNode {
  return (
    <>
      <p>
        With these variables, tenv installs OpenTofu{connection.servesTerragrunt && ', Terragrunt'} and Terraform
        themselves from here:
      </p>
      <Snippet name="tenv variables" text={tenv(connection)} />
    </>
  );
}

function Tfenv(connection: Connection): VNode {
  return (
    <>
      <p>
        With these variables, tfenv installs Terraform itself from here. Never put a token into the URL: tfenv prints
        it.
      </p>
      <Snippet name="tfenv variables" text={tfenv(connection)} />
    </>
  );
}
