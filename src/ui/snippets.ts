/** How clients reach the mirror. */
export interface Connection {
  /** Without a slash at the end. */
  readonly url: string;
  /** Hostnames, with the port unless it is 443. */
  readonly registries: readonly string[];
  /** The hosts whose git repositories it serves. */
  readonly gitHosts: readonly string[];
  /** Whether every client needs a token. */
  readonly needsToken: boolean;
  /** Whether clients have to trust the certificate at `/ca.pem`. */
  readonly hasOwnAuthority: boolean;
}

/** Returns a `host` block for each registry, which sends the CLI here for its providers and modules. */
export function hostBlocks({ url, registries, needsToken }: Connection): string {
  const blocks = registries.map((hostname) => {
    const base = `${url}/registry/${hostname}/v1`;
    return `host "${hostname}" {
  services = {
    "modules.v1"   = "${base}/modules/"
    "providers.v1" = "${base}/providers/"
  }
}\n`;
  });
  return [...blocks, ...(needsToken ? registries.map(credentials) : [])].join('');
}

/** Returns the block for providers only. */
export function networkMirror(connection: Connection): string {
  const { url, needsToken } = connection;
  const block = installationFrom(connection, 'network_mirror', 'url', `${url}/providers/`);
  return block + (needsToken ? credentials(new URL(url).host) : '');
}

/** Returns the block that makes OpenTofu take the mirror for a registry of container images, for providers only. */
export function ociMirror(connection: Connection): string {
  const { host } = new URL(connection.url);
  const template = `${host}/providers/\${hostname}/\${namespace}/\${type}`;
  const login = `oci_credentials "${host}" {\n  username = "me"\n  password = "YOUR TOKEN"\n}\n`;
  const block = installationFrom(connection, 'oci_mirror', 'repository_template', template);
  return block + (connection.needsToken ? login : '');
}

/** Registries with a port are left out, because no CLI can ask a mirror for them. */
function installationFrom({ registries }: Connection, method: string, setting: string, value: string): string {
  const patterns = registries.filter((hostname) => !hostname.includes(':')).map((hostname) => `"${hostname}/*/*"`);
  return `provider_installation {
  ${method} {
    ${setting.padEnd('include'.length)} = "${value}"
    ${'include'.padEnd(setting.length)} = [${patterns.join(', ')}]
  }
  direct {
    exclude = [${patterns.join(', ')}]
  }
}
`;
}

function credentials(hostname: string): string {
  return `credentials "${hostname}" {\n  token = "YOUR TOKEN"\n}\n`;
}

/** Returns a `~/.gitconfig` for modules whose source is a git repository. */
export function gitConfig({ url, gitHosts, needsToken, hasOwnAuthority }: Connection): string {
  const hosts = gitHosts.map(
    (host) => `[url "${url}/git/${host}/"]
  insteadOf = https://${host}/
  insteadOf = ssh://git@${host}/
  insteadOf = git@${host}:
[url "https://${host}/"]
  pushInsteadOf = https://${host}/
[url "ssh://git@${host}/"]
  pushInsteadOf = ssh://git@${host}/
[url "git@${host}:"]
  pushInsteadOf = git@${host}:\n`,
  );
  const options = [
    ...(needsToken ? ['extraHeader = Authorization: Bearer YOUR TOKEN'] : []),
    ...(hasOwnAuthority ? ['sslCAInfo = /path/to/larder-ca.pem'] : []),
  ];
  return hosts.join('') + (options.length > 0 ? `[http "${url}/"]\n  ${options.join('\n  ')}\n` : '');
}

/** Returns a `renovate.json` for packages of one registry. */
export function renovate({ url, registries, needsToken }: Connection): string {
  const registry = registries.find((hostname) => hostname === 'registry.terraform.io') ?? registries[0];
  const token = `,\n  "hostRules": [{ "matchHost": "${url}", "token": "YOUR TOKEN" }]`;
  return `{
  "packageRules": [{
    "matchDatasources": ["terraform-provider", "terraform-module"],
    "registryUrls": ["${url}/registry/${registry}"]
  }]${needsToken ? token : ''}
}
`;
}

/** Returns the variables for Terragrunt's `tfr:///` sources, which ignore the CLI configuration. */
export function terragrunt({ url, needsToken }: Connection): string {
  const token = needsToken ? 'export TG_TF_REGISTRY_TOKEN="YOUR TOKEN"\n' : '';
  return `export TG_TF_DEFAULT_REGISTRY_HOST=${new URL(url).host}\n${token}`;
}

/** Returns the variables with which tenv installs the CLIs from here. */
export function tenv({ url, needsToken }: Connection): string {
  const login = (tool: string) =>
    needsToken ? `export ${tool}_REMOTE_USER=token ${tool}_REMOTE_PASSWORD="YOUR TOKEN"\n` : '';
  return `export TFENV_REMOTE=${url}
export TFENV_HASHICORP_PGP_KEY=${url}/terraform/key.asc
${login('TFENV')}export TOFUENV_LIST_MODE=mirror TOFUENV_INSTALL_MODE=mirror
export TOFUENV_LIST_URL=${url}/tofu/api.json
export TOFUENV_URL_TEMPLATE='${url}/tofu/v{{ .Version }}/{{ .Artifact }}'
export TOFUENV_OPENTOFU_PGP_KEY=${url}/tofu/key.asc
${login('TOFUENV')}`;
}

/** Returns what makes each system trust the mirror's own certificate authority. */
export function trustCommands({ url }: Connection): Record<'Linux' | 'macOS' | 'Windows' | 'Containers', string> {
  const get = `curl -fsSk -o larder-ca.pem ${url}/ca.pem\n`; // -k: it is not trusted yet
  return {
    Linux: `${get}export SSL_CERT_FILE="$PWD/larder-ca.pem"

# Or for all programs on Debian and Ubuntu:
sudo cp larder-ca.pem /usr/local/share/ca-certificates/larder.crt
sudo update-ca-certificates

# Or for all programs on Fedora and Red Hat:
sudo cp larder-ca.pem /etc/pki/ca-trust/source/anchors/
sudo update-ca-trust
`,
    macOS: `${get}sudo security add-trusted-cert -d -r trustRoot \\
  -k /Library/Keychains/System.keychain larder-ca.pem
`,
    Windows: `${get.replace('curl', 'curl.exe')}certutil -user -addstore Root larder-ca.pem\n`,
    Containers: `# ${get}COPY larder-ca.pem /usr/local/share/ca-certificates/larder.crt
RUN update-ca-certificates
`,
  };
}
