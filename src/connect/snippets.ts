import { archiveName } from '../address/archive.ts';
import { Cli } from '../address/cli.ts';
import { shellWord } from '../common/text.ts';
import { isPublicRegistry } from '../terraform/sources.ts';

/** The namespace of what the scripts let the clients ask for. The mirror answers for it itself. */
export const CHECK_NAMESPACE = 'larder-setup-check';

/** How clients reach the mirror. */
export interface Connection {
  /** Of Larder. */
  readonly version?: string;
  /** The setting `name`, for the web UI. */
  readonly name?: string | undefined;
  /** Without a slash at the end. */
  readonly url: string;
  /** Hostnames, with the port unless it is 443. */
  readonly registries: readonly string[];
  /** What each registry offers besides providers and modules, such as `tfe.v2`. A registry is missing while that is unknown. */
  readonly otherServices: Readonly<Record<string, Readonly<Record<string, unknown>>>>;
  /** The hosts whose git repositories it serves. */
  readonly gitHosts: readonly string[];
  /** Whether it has the releases of Terragrunt. */
  readonly servesTerragrunt?: boolean;
  /** The products of HashiCorp that it has, such as `terraform`. */
  readonly products?: readonly string[];
  /** The public repositories whose releases it has, as `OWNER/NAME` with `*`. */
  readonly tools?: readonly string[];
  /** Whether the set-up turns off mise's checks of attestations and signatures. */
  readonly skipsMiseVerification?: boolean;
  /** Whether every client needs a token. */
  readonly needsToken: boolean;
  /** Whether some of the company's own modules or providers need a token, even if nothing else does. */
  readonly hasPrivateModules?: boolean;
  /** The hostnames in the addresses of the own providers that need a token. */
  readonly privateProviderHosts?: readonly string[];
  /** The hostname in the addresses of own modules, if there are any. */
  readonly ownHostname?: string | undefined;
  /** Whether people can sign in at the company's OIDC provider. */
  readonly hasLogin?: boolean;
  /** The registries that get the client's own token. */
  readonly forwarded?: readonly string[];
  /** Whether clients have to trust the certificate at `/ca.pem`. */
  readonly hasOwnAuthority: boolean;
  /** The SHA-256 of the file `/ca.pem`, in hexadecimal. */
  readonly authoritySha256?: string | undefined;
  /** Other hostnames that the company's DNS leads to the mirror. */
  readonly mirrorNames?: readonly string[];
  /** One that the reader of "Connect" has just created. The mirror never sends this field. */
  readonly token?: string | undefined;
}

/** Returns what a snippet has in the place of the token. */
export function tokenOf({ token }: Connection): string {
  return token ?? 'YOUR TOKEN';
}

/** Returns the `host` blocks, and a `credentials` block for each registry that needs one. */
export function hostBlocks(connection: Connection): string {
  const logins = hostLogins(connection);
  const withToken = connection.registries.filter((hostname) => connection.needsToken && !logins.includes(hostname));
  const hostnames = new Set([...withToken, ...(connection.privateProviderHosts ?? [])]);
  return hostBlocksOnly(connection) + Array.from(hostnames, (hostname) => credentials(connection, hostname)).join('');
}

/**
 * Returns a `host` block for each registry, which sends the CLI here for its providers and modules. A block replaces
 * service discovery, so it repeats the registry's other services.
 */
export function hostBlocksOnly(connection: Connection): string {
  const { url, registries, otherServices } = connection;
  const logins = hostLogins(connection);
  const blocks = registries.map((hostname) => {
    const base = `${url}/registry/${hostname}/v1`;
    const others = otherServices[hostname];
    const login = logins.includes(hostname) && loginService(url);
    const services = { 'modules.v1': `${base}/modules/`, 'providers.v1': `${base}/providers/`, ...others, ...login };
    const warning = `# If ${hostname} also serves a cloud block or a remote backend, add those services.
# The page "Connect" lists them when the registry can be asked.\n`;
    return `${others ? '' : warning}host ${toHcl(hostname)} {\n  services = ${toHcl(services, '  ')}\n}\n`;
  });
  return blocks.join('');
}

/** Returns the registries under whose name the CLIs may keep a token of the mirror. The others need their own. */
export function tokenRegistries({ registries, otherServices, forwarded }: Connection): string[] {
  return registries.filter((hostname) => !forwarded?.includes(hostname) && !otherServices[hostname]?.['tfe.v2']);
}

/** Returns the registries for which people sign in at the mirror. */
export function hostLogins(connection: Connection): string[] {
  return connection.needsToken && connection.hasLogin ? tokenRegistries(connection) : [];
}

/** Returns the service for `tofu login` and `terraform login`. */
export function loginService(url: string): Record<string, unknown> {
  return { 'login.v1': { client: 'cli', authz: `${url}/login/authorize`, token: `${url}/login/token` } };
}

/** Writes a JSON value in the syntax of the CLI configuration, which has no null and treats `${` specially. */
function toHcl(value: unknown, indent = ''): string {
  if (Array.isArray(value)) return `[${value.map((item) => toHcl(item, indent)).join(', ')}]`;
  if (typeof value !== 'object' || value === null) return JSON.stringify(value ?? '').replaceAll('$', '\\u0024');
  const entries = Object.entries(value).filter(([, item]) => item !== undefined && item !== null);
  const width = Math.max(...entries.map(([key]) => toHcl(key).length));
  const lines = entries.map(
    ([key, item]) => `${indent}  ${toHcl(key).padEnd(width)} = ${toHcl(item, `${indent}  `)}\n`,
  );
  return `{\n${lines.join('')}${indent}}`;
}

/** Returns the block for providers only. */
export function networkMirror(connection: Connection): string {
  const { url, needsToken, hasLogin } = connection;
  const block = installationFrom(connection, 'network_mirror', 'url', `${url}/providers/`);
  return (
    block +
    ((needsToken || connection.privateProviderHosts) && !hasLogin ? credentials(connection, new URL(url).host) : '')
  );
}

/** Returns the block that makes OpenTofu take the mirror for a registry of container images, for providers only. */
export function ociMirror(connection: Connection): string {
  const { host } = new URL(connection.url);
  const template = `${host}/providers/\${hostname}/\${namespace}/\${type}`;
  const login = `oci_credentials "${host}" {\n  username = "me"\n  password = "${tokenOf(connection)}"\n}\n`;
  const block = installationFrom(connection, 'oci_mirror', 'repository_template', template);
  return block + (connection.needsToken || connection.privateProviderHosts ? login : '');
}

/** Returns the hostnames for which a person who uses `networkMirror` has to sign in. */
export function networkMirrorLogins(connection: Connection): string[] {
  const { url, needsToken, hasLogin, privateProviderHosts } = connection;
  if (!hasLogin || !(needsToken || privateProviderHosts)) return [];
  return [new URL(url).host, ...hostLogins(onlyWithPorts(connection))];
}

export function hasPort(hostname: string): boolean {
  return hostname.includes(':');
}

/** Narrows a connection to the registries whose hostname has a port. */
export function onlyWithPorts(connection: Connection): Connection {
  const registries = connection.registries.filter(hasPort);
  const privateProviderHosts = registries.filter((hostname) => connection.privateProviderHosts?.includes(hostname));
  return { ...connection, registries, privateProviderHosts };
}

/** No CLI can ask a mirror for a hostname with a port, so such a registry is left to `direct` and gets a `host` block. */
function installationFrom(connection: Connection, method: string, setting: string, value: string): string {
  const patterns = connection.registries
    .filter((hostname) => !hasPort(hostname))
    .map((hostname) => `"${hostname}/*/*"`);
  const forPorts = hostBlocks(onlyWithPorts(connection));
  if (patterns.length === 0) return forPorts; // an empty `include` would match every provider
  return `provider_installation {
  ${method} {
    ${setting.padEnd('include'.length)} = "${value}"
    ${'include'.padEnd(setting.length)} = [${patterns.join(', ')}]
  }
  direct {
    exclude = [${patterns.join(', ')}]
  }
}
${forPorts}`;
}

function credentials(connection: Connection, hostname: string): string {
  return `credentials ${toHcl(hostname)} {\n  token = "${tokenOf(connection)}"\n}\n`;
}

/** Returns a `~/.gitconfig` for modules whose source is a git repository. */
export function gitConfig(connection: Connection): string {
  const options = [
    ...(connection.needsToken ? [`  extraHeader = ${toGit(`Authorization: Bearer ${tokenOf(connection)}`)}\n`] : []),
    ...(connection.hasOwnAuthority ? ['  sslCAInfo = /path/to/larder-ca.pem\n'] : []),
  ];
  return gitRewrites(connection) + (options.length > 0 ? `${gitSection(connection)}\n${options.join('')}` : '');
}

/** Returns the settings that lead git's fetches to the mirror, and leave its pushes with the hosts. */
export function gitRewrites({ url, gitHosts }: Connection): string {
  const sections = gitHosts.flatMap((host) => {
    const spellings = [`https://${host}/`, `ssh://git@${host}/`, `git@${host}:`].map(toGit);
    return [
      `[url ${toGit(`${url}/git/${host}/`)}]\n`,
      ...spellings.map((spelling) => `  insteadOf = ${spelling}\n`),
      ...spellings.map((spelling) => `[url ${spelling}]\n  pushInsteadOf = ${spelling}\n`),
    ];
  });
  return sections.join('');
}

/** Returns the header of the section with git's settings for requests to the mirror. */
export function gitSection({ url }: Connection): string {
  return `[http ${toGit(`${url}/`)}]`;
}

function toGit(text: string): string {
  return `"${text.replace(/["\\]/g, '\\$&')}"`;
}

/** Returns the variables that the set-up scripts set for Terragrunt and the version managers. None has a token. */
export function variables(connection: Connection): Record<string, string> {
  return { ...terragruntVariables(connection), ...tenvVariables(connection) };
}

function terragruntVariables({ url }: Connection): Record<string, string> {
  return { TG_TF_DEFAULT_REGISTRY_HOST: new URL(url).host };
}

/** tfenv reads the first of these, too. */
function tenvVariables({ url, servesTerragrunt }: Connection): Record<string, string> {
  const github = `${url}/tools/github.com`;
  const forTerragrunt = { TG_REMOTE: github, TG_INSTALL_MODE: 'direct', TG_LIST_URL: github, TG_LIST_MODE: 'html' };
  return {
    TFENV_REMOTE: url,
    TFENV_HASHICORP_PGP_KEY: `${url}/terraform/key.asc`,
    TOFUENV_LIST_MODE: 'mirror',
    TOFUENV_INSTALL_MODE: 'mirror',
    TOFUENV_LIST_URL: `${url}/tofu/api.json`,
    TOFUENV_URL_TEMPLATE: `${url}/tofu/v{{ .Version }}/{{ .Artifact }}`,
    TOFUENV_OPENTOFU_PGP_KEY: `${url}/tofu/key.asc`,
    ...(servesTerragrunt && forTerragrunt),
  };
}

function exportAll(values: Record<string, string>): string {
  const lines = Object.entries(values).map(([name, value]) => `export ${name}=${shellWord(value)}\n`);
  return lines.join('');
}

/** Returns the variables for Terragrunt's `tfr:///` sources, which ignore the CLI configuration. */
export function terragrunt(connection: Connection): string {
  return exportAll(terragruntVariables(connection));
}

/** Returns the names under which Terragrunt looks for the mirror's token: with the port in some places, without it in others. */
export function mirrorHosts({ url }: Connection): string[] {
  const { host, hostname } = new URL(url);
  return [...new Set([host, hostname])];
}

/** Returns the blocks for the mirror's own name. `TG_TF_REGISTRY_TOKEN` is no alternative, because it goes to any host. */
export function terragruntCredentials(connection: Connection): string {
  return mirrorHosts(connection)
    .map((hostname) => credentials(connection, hostname))
    .join('');
}

/** Returns the commands for tfenv. The token is in a file, because tfenv prints its URL. */
export function tfenv(connection: Connection): string {
  const { url, needsToken } = connection;
  const login = `export TFENV_NETRC_PATH=~/.larder-netrc
(umask 077; echo ${shellWord(`machine ${new URL(url).hostname} login token password ${tokenOf(connection)}`)} > "$TFENV_NETRC_PATH")\n`;
  return exportAll({ TFENV_REMOTE: url }) + (needsToken ? login : '');
}

/** Returns the variables with which tenv installs the CLIs and Terragrunt from here. */
export function tenv(connection: Connection): string {
  const login = (tool: string): string =>
    `export ${tool}_REMOTE_USER=token ${tool}_REMOTE_PASSWORD=${shellWord(tokenOf(connection))}\n`;
  const tools = ['TFENV', 'TOFUENV', ...(connection.servesTerragrunt ? ['TG'] : [])];
  return exportAll(tenvVariables(connection)) + (connection.needsToken ? tools.map(login).join('') : '');
}

/** Returns what a configuration needs to use a version of a provider. For a CLI it is the command that downloads it. */
export function declaration({ url, needsToken }: Connection, address: string, version: string): string {
  const [hostname, namespace, name] = address.split('/');
  const cli = Cli.at(address);
  if (cli) {
    const file = archiveName({ program: cli, version, build: 'linux_amd64' });
    return `curl -fLO ${needsToken ? '-u "token:$TOKEN" ' : ''}${url}/${cli.name}/${cli.directoryOf(version)}/${file}\n`;
  }
  // Modules name no registry, and for OpenTofu the same provider at the other registry would be a second one.
  const source = isPublicRegistry(hostname) ? `${namespace}/${name}` : address;
  return `terraform {
  required_providers {
    ${name} = {
      source  = "${source}"
      version = "${version}"
    }
  }
}
`;
}

/** Returns what makes each system trust the mirror's own certificate authority. */
export function trustCommands({ url }: Connection): Record<'Linux' | 'macOS' | 'Windows' | 'Containers', string> {
  const get = `curl -fsSk -o larder-ca.pem ${url}/ca.pem\n`; // -k: it is not trusted yet
  return {
    Linux: `${get}
# On Debian, Ubuntu and Alpine:
sudo cp larder-ca.pem /usr/local/share/ca-certificates/larder.crt
sudo update-ca-certificates

# On Fedora and Red Hat:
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
