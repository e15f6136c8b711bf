import type { VNode } from 'preact';
import { type Connection, networkMirror, networkMirrorLogins } from '../../../connect/snippets.ts';
import { Snippet } from '../../components/components.tsx';

/** Shows the CLI configuration for those who want only providers. */
export function NetworkMirror(connection: Connection): VNode {
  const text = networkMirror(connection);
  const logins = networkMirrorLogins(connection).map((hostname) => `tofu login ${hostname}`);
  return (
    <>
      <h2>Network mirror</h2>
      <p>
        For providers, put this into <code>~/.tofurc</code> or <code>~/.terraformrc</code>
        {text.includes('YOUR TOKEN') && ', with your token'}.{' '}
        {connection.hasOwnAuthority && (
          <>
            Your machine has to <a href="#/manual/docs/clients?section=trusting-the-certificate">trust</a> the{' '}
            <a href="ca.pem">mirror's CA</a>.{' '}
          </>
        )}
        {logins.length > 0 && (
          <>
            Then run <code>{logins.join('; ')}</code>.
          </>
        )}
      </p>
      <Snippet name="network_mirror block" text={text} />
      <p class="note">For modules, or if you use Terragrunt's provider cache, run the script below instead.</p>
    </>
  );
}
