import { useEffect, useState } from 'preact/hooks';
import { Choice, Failure } from './components.tsx';
import {
  type Connection,
  gitConfig,
  hostBlocks,
  networkMirror,
  ociMirror,
  renovate,
  tenv,
  terragrunt,
  trustCommands,
} from './snippets.ts';

const PROGRAMS = { OpenTofu: 'tofu', Terraform: 'terraform' };
const BLOCKS = { 'host blocks': hostBlocks, network_mirror: networkMirror, oci_mirror: ociMirror };
const METHODS = Object.keys(BLOCKS) as (keyof typeof BLOCKS)[];
const SYSTEMS = ['Linux', 'macOS', 'Windows', 'Containers'] as const;

/** Says how to use the mirror, to everybody. */
export function Connect() {
  const [connection, setConnection] = useState<Connection>();
  const [error, setError] = useState('');
  const [client, setClient] = useState<keyof typeof PROGRAMS>('OpenTofu');
  const [chosen, setMethod] = useState<keyof typeof BLOCKS>('host blocks');
  const [system, setSystem] = useState(
    SYSTEMS.find((name) => navigator.userAgent.includes(name.slice(0, 3))) ?? 'Linux',
  );
  useEffect(() => {
    fetch('connect.json')
      .then((response) => (response.ok ? response.json() : Promise.reject()))
      .then(setConnection, () => setError('The mirror does not answer. Load this page again.'));
  }, []);
  if (!connection) return <Failure message={error} />;
  const { registries, needsToken, hasOwnAuthority } = connection;
  const program = PROGRAMS[client];
  const methods = METHODS.filter((name) => client === 'OpenTofu' || name !== 'oci_mirror');
  const method = methods.includes(chosen) ? chosen : 'host blocks';
  return (
    <>
      <h1>Connect</h1>
      <p>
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
        {needsToken && ', with the token that an operator has given you'}:
      </p>
      <Snippet name="CLI configuration" text={BLOCKS[method](connection)} />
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

      <h2>Install</h2>
      <p>
        Run <code>{program} init</code> as always. No configuration, module or lock file has to change.
      </p>

      {connection.gitHosts.length > 0 && (
        <>
          <h2>Modules in git repositories</h2>
          <p>
            Put this into <code>~/.gitconfig</code>. Sources such as <code>github.com/acme/net</code> then come from the
            mirror, too:
          </p>
          <Snippet name="git configuration" text={gitConfig(connection)} />
          <p class="note">
            {hasOwnAuthority && 'Replace /path/to with the directory of the certificate. '}
            Every clone and fetch from these hosts then asks the mirror. Pushes go to the host itself.
          </p>
        </>
      )}

      <h2>Renovate</h2>
      <p>
        Put this into <code>renovate.json</code>
        {needsToken && ', but hostRules with the token into the configuration of the bot itself'}
        {hasOwnAuthority && ', and name the certificate in NODE_EXTRA_CA_CERTS'}:
      </p>
      <Snippet name="Renovate configuration" text={renovate(connection)} />

      <h2>Terragrunt</h2>
      <p>
        It uses the CLI configuration. Only sources that begin with <code>tfr:///</code> need this, too:
      </p>
      <Snippet name="Terragrunt variables" text={terragrunt(connection)} />

      <h2>tenv</h2>
      <p>With these variables it installs OpenTofu and Terraform themselves from here, like other version managers:</p>
      <Snippet name="tenv variables" text={tenv(connection)} />
    </>
  );
}

/** Text to paste, with a button that copies it. */
function Snippet({ name, text }: { name: string; text: string }) {
  const [copied, setCopied] = useState('');
  const copy = () => navigator.clipboard.writeText(text).then(() => setCopied(text));
  return (
    <div class="snippet">
      <pre>{text}</pre>
      <button type="button" onClick={copy} aria-label={`Copy ${name}`}>
        <span aria-live="polite">{copied === text ? 'Copied' : 'Copy'}</span>
      </button>
    </div>
  );
}
