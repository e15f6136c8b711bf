import type { VNode } from 'preact';
import { useState } from 'preact/hooks';
import type { System } from '../../../connect/lines.ts';
import {
  type Connection,
  hostBlocks,
  hostLogins,
  networkMirror,
  networkMirrorLogins,
  ociMirror,
  onlyWithPorts,
  trustCommands,
} from '../../../connect/snippets.ts';
import { Choice, Snippet } from '../../components/components.tsx';

const PROGRAMS = { OpenTofu: 'tofu', Terraform: 'terraform' };
const BLOCKS = { 'host blocks': hostBlocks, network_mirror: networkMirror, oci_mirror: ociMirror };
const METHODS = Object.keys(BLOCKS) as (keyof typeof BLOCKS)[];
const SYSTEMS = ['Linux', 'macOS', 'Windows', 'Containers'] as const;

/** Says how to configure a CLI without the set-up script. */
export function ByHand({ connection, initialSystem }: { connection: Connection; initialSystem: System }): VNode {
  const [client, setClient] = useState<keyof typeof PROGRAMS>('OpenTofu');
  const [chosen, setMethod] = useState<keyof typeof BLOCKS>('host blocks');
  const [system, setSystem] = useState<(typeof SYSTEMS)[number]>(initialSystem);
  const { registries, otherServices, needsToken, hasOwnAuthority } = connection;
  const program = PROGRAMS[client];
  const methods = METHODS.filter((name) => client === 'OpenTofu' || name !== 'oci_mirror');
  const method = methods.includes(chosen) ? chosen : 'host blocks';
  const backends = registries.filter((hostname) => otherServices[hostname]?.['tfe.v2']);
  const text = BLOCKS[method](connection);
  const mirrorLogins =
    method === 'network_mirror' ? networkMirrorLogins(connection) : hostLogins(onlyWithPorts(connection));
  const logins = method === 'host blocks' ? hostLogins(connection) : mirrorLogins;
  return (
    <>
      <div class="bar">
        <Choice name="Client" options={['OpenTofu', 'Terraform']} value={client} onChange={setClient} />
        <Choice name="Method" options={methods} value={method} onChange={setMethod} />
      </div>

      <h3>Configure the CLI</h3>
      <p>
        Put this into <code>~/.{program}rc</code>, or on Windows into <code>%APPDATA%\{program}.rc</code>
        {text.includes('YOUR TOKEN') && ', with your token'}:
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
          Prefer <code>host</code> blocks where they are possible: a mirror has no modules, and lock files get the hash
          of one platform only. This block also turns off{' '}
          <a href="#/manual/docs/clients?section=providers-that-you-keep-elsewhere">your local providers</a>.
        </p>
      )}

      {hasOwnAuthority && (
        <>
          <h3>Trust the certificate</h3>
          <p>
            It is signed by an authority of the mirror's own. Run this, or <a href="ca.pem">download its certificate</a>
            . The file's SHA-256 is <code>{connection.authoritySha256}</code>.
          </p>
          <Choice name="System" options={SYSTEMS} value={system} onChange={setSystem} />
          <Snippet name={`commands for ${system}`} text={trustCommands(connection)[system]} />
        </>
      )}

      {logins.length > 0 && (
        <>
          <h3>Sign in</h3>
          <p>
            The CLI keeps one token for each name, so run the line of each that you use. It ignores these tokens while{' '}
            <code>TF_CLI_CONFIG_FILE</code> is set.
          </p>
          <Snippet name="commands to sign in" text={logins.map((name) => `${program} login ${name}\n`).join('')} />
        </>
      )}
    </>
  );
}
