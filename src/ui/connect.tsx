import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import { hostBlocks, hostLogins, networkMirror, ociMirror, trustCommands } from '../connect/snippets.ts';
import { Choice, Snippet } from './components.tsx';
import type { PageProps } from './page.ts';
import { Tools } from './tools.tsx';

const PROGRAMS = { OpenTofu: 'tofu', Terraform: 'terraform' };
const BLOCKS = { 'host blocks': hostBlocks, network_mirror: networkMirror, oci_mirror: ociMirror };
const METHODS = Object.keys(BLOCKS) as (keyof typeof BLOCKS)[];
const SYSTEMS = ['Linux', 'macOS', 'Windows', 'Containers'] as const;

/** Says how to use the mirror, to everybody. */
export function Connect({ connection }: PageProps): VNode {
  const [client, setClient] = useState<keyof typeof PROGRAMS>('OpenTofu');
  const [chosen, setMethod] = useState<keyof typeof BLOCKS>('host blocks');
  const [system, setSystem] = useState(
    SYSTEMS.find((name) => navigator.userAgent.includes(name.slice(0, 3))) ?? 'Linux',
  );
  const { registries, otherServices, needsToken, hasLogin, hasOwnAuthority } = connection;
  const program = PROGRAMS[client];
  const methods = METHODS.filter((name) => client === 'OpenTofu' || name !== 'oci_mirror');
  const method = methods.includes(chosen) ? chosen : 'host blocks';
  const backends = registries.filter((hostname) => otherServices[hostname]?.['tfe.v2']);
  const text = BLOCKS[method](connection);
  const mirrorLogins = needsToken && hasLogin && method === 'network_mirror' ? [new URL(connection.url).host] : [];
  const logins = method === 'host blocks' ? hostLogins(connection) : mirrorLogins;
  return (
    <>
      <h1>Connect</h1>
      <p class="lead">
        This mirror serves the providers and modules of {new Intl.ListFormat('en').format(registries)}. What it has
        fetched stays available while they are not.
      </p>
      <div class="bar">
        <Choice name="Client" options={['OpenTofu', 'Terraform']} value={client} onChange={setClient} />
        <Choice name="Method" options={methods} value={method} onChange={setMethod} />
      </div>

      <h2>Configure the CLI</h2>
      <p>
        Put this into <code>~/.{program}rc</code>, or on Windows into <code>%APPDATA%\{program}.rc</code>
        {text.includes('YOUR TOKEN') && ', with the token that an operator has given you'}:
      </p>
      <Snippet name="CLI configuration" text={text} />
      {method === 'host blocks' && backends.length > 0 && (
        <p class="notice warning">
          The CLI has one token for all services of {backends.join(' and ')}. If you use a <code>cloud</code> block,
          keep that host's own token. The mirror receives it, too
          {needsToken && ', and accepts it if an operator has set credentials.forward'}.
        </p>
      )}
      {method === 'oci_mirror' && <p class="note">This needs OpenTofu 1.10 or newer.</p>}
      {method !== 'host blocks' && (
        <p class="note">
          Prefer <code>host</code> blocks where they are possible: a mirror has no modules and no registries with a
          port, and lock files get the hash of one platform only.
        </p>
      )}

      {hasOwnAuthority && (
        <>
          <h2>Trust the certificate</h2>
          <p>
            It is signed by an authority of the mirror's own. Run this, or <a href="ca.pem">download its certificate</a>
            .
          </p>
          <Choice name="System" options={SYSTEMS} value={system} onChange={setSystem} />
          <Snippet name={`commands for ${system}`} text={trustCommands(connection)[system]} />
        </>
      )}

      {logins.length > 0 && (
        <>
          <h2>Sign in</h2>
          <p>
            The CLI keeps one token for each name, so run the line of each that you use. It ignores these tokens while{' '}
            <code>TF_CLI_CONFIG_FILE</code> is set.
          </p>
          <Snippet name="commands to sign in" text={logins.map((name) => `${program} login ${name}\n`).join('')} />
        </>
      )}

      <h2>Install</h2>
      <p>
        Run <code>{program} init</code> as always. No configuration, module or lock file has to change.
      </p>

      <Tools connection={connection} />
    </>
  );
}
