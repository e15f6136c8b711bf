import { hash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import express, { type Request, Router } from 'express';
import { HASHICORP } from '../address/cli.ts';
import { parseToolPatterns, Tool, ToolList } from '../address/tool.ts';
import { unlessLate } from '../common/async.ts';
import { decodeText } from '../common/text.ts';
import { renovatePreset } from '../connect/renovate.ts';
import { type Connection, networkMirror } from '../connect/snippets.ts';
import { OwnNamespaces } from '../policy/rules/own-namespaces.ts';
import { listClis } from '../settings/clis.ts';
import type { Config } from '../settings/schema.ts';
import type { Services } from '../upstream/registry/discovery.ts';
import type { Access } from './access.ts';
import { setup } from './setup.ts';

/** The web UI may use no inline scripts or styles, and may load nothing from other origins. */
const HEADERS = {
  'Content-Security-Policy':
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'",
  'Cache-Control': 'no-cache',
  'Referrer-Policy': 'no-referrer',
  'X-Content-Type-Options': 'nosniff',
};

/** These registries offer no services but providers and modules, so their discovery documents are not needed. */
const PUBLIC_SERVICES = { 'registry.terraform.io': {}, 'registry.opentofu.org': {} };
/** How long to wait for service discovery. The web UI cannot start until it has `/connect.json`. */
const DISCOVERY_PATIENCE_MS = 1_500;
const RENOVATE_PRESETS = { terraform: 'terraform', tofu: 'tofu', opentofu: 'tofu' } as const;

/** Serves the web UI, and the public files that are needed to connect a client. */
export function webUi(
  config: Config,
  version: string,
  programDirectory: string,
  access: Access,
  discover: (hostname: string) => Promise<Services>,
): Router {
  const router = Router();
  const hasOwnAuthority = config.tls.mode === 'selfsigned';
  const readAuthority = async (): Promise<string> =>
    hasOwnAuthority ? readFile(resolve(config.data, 'tls/ca.pem'), 'utf8') : '';
  const describe = async (req: Request): Promise<Connection> => {
    const connection = connectionTo(access.origin(req), config);
    const findOthers = async (hostname: string): Promise<Services['others']> => {
      const services = unlessLate(DISCOVERY_PATIENCE_MS, discover(hostname));
      return (await services.catch(() => undefined))?.others; // the `host` block then says that they are unknown
    };
    const others = connection.registries.map(async (hostname) => [
      hostname,
      connection.otherServices[hostname] ?? (await findOthers(hostname)),
    ]);
    const otherServices = Object.fromEntries(await Promise.all(others));
    const authoritySha256 = hasOwnAuthority ? hash('sha256', await readAuthority()) : undefined;
    return { ...connection, version, name: config.name ?? undefined, otherServices, authoritySha256 };
  };
  router.get('/connect.json', async (req, res) => res.json(await describe(req)));
  router.get('/providers', async (req, res) => {
    const text = explainNetworkMirror(await describe(req));
    res.set(HEADERS).type('text').send(text);
  });
  router.use(setup(programDirectory, access, describe, readAuthority));
  for (const [name, cli] of Object.entries(RENOVATE_PRESETS)) {
    router.get(`/renovate/${name}.json`, (req, res) => {
      res.json(renovatePreset(connectionTo(access.origin(req), config), cli));
    });
  }
  if (hasOwnAuthority) {
    router.get('/ca.pem', async (_req, res) =>
      res.type('application/x-pem-file').send(Buffer.from(await readAuthority())),
    );
  }
  for (const { hostname, name } of listClis(config.clis)) {
    const key = config.clis[hostname]?.key;
    if (key) router.get(`/${name}/key.asc`, async (_req, res) => res.type('asc').send(decodeText(await readFile(key))));
  }
  router.use(express.static(join(programDirectory, 'ui'), { setHeaders: (res) => void res.set(HEADERS) }));
  return router;
}

/** Returns the text for a person who opens the network mirror's URL. The CLIs request only paths below it. */
function explainNetworkMirror(connection: Connection): string {
  return `This is Larder's provider network mirror for OpenTofu and Terraform.
To use it, put this into ~/.tofurc or ~/.terraformrc:

${networkMirror(connection)}
The CLI then requests ${connection.url}/providers/HOSTNAME/NAMESPACE/TYPE/index.json.
For the certificate, tokens and modules, open ${connection.url}/
`;
}

/** Describes the mirror for its clients, as far as the settings tell. */
export function connectionTo(url: string, config: Config): Connection {
  const { access, git, tls, upstreams, warm } = config;
  const own = new OwnNamespaces(config);
  const privateProviderHosts = [...new Set(own.providers.all.flatMap((one) => (one.isPrivate ? one.hostname : [])))];
  // The mirror's own name needs no `host` block, because service discovery leads here.
  const isNew = (hostname: string): boolean => !upstreams.hosts[hostname] && hostname !== URL.parse(url)?.host;
  const ownHosts = [...new Set(own.providers.all.map(({ hostname }) => hostname))].filter(isNew);
  return {
    url,
    registries: [...Object.keys(upstreams.hosts), ...ownHosts],
    otherServices: { ...PUBLIC_SERVICES, ...Object.fromEntries(ownHosts.map((hostname) => [hostname, {}])) },
    gitHosts: Object.keys(git).filter((host) => git[host]?.serve.length),
    servesTerragrunt: new ToolList(config.tools).includes(`${Tool.parse('terragrunt')}`),
    products: listClis(config.clis).flatMap(({ hostname, name }) => (hostname === HASHICORP ? [name] : [])),
    tools: listPublicTools(config),
    skipsMiseVerification: !config.tools.miseVerifies,
    needsToken: access.anonymous === 'none',
    ownHostname: own.hostname,
    hasPrivateModules: [config.modules, config.providers].some(({ namespaces }) =>
      Object.values(namespaces).some(({ anonymous }) => anonymous === 'none'),
    ),
    ...(privateProviderHosts.length > 0 && { privateProviderHosts }),
    hasLogin: access.login !== null,
    forwarded: Object.keys(upstreams.hosts).filter((host) => upstreams.hosts[host]?.credentials.forward),
    hasOwnAuthority: tls.mode === 'selfsigned',
    mirrorNames: warm.mirrorNames,
  };
}

/** Lists the entries of `tools.releases` as `OWNER/NAME`. The list is public, so it omits private repositories. */
function listPublicTools({ tools }: Config): string[] {
  const list = new ToolList(tools);
  const patterns = tools.releases.flatMap((entry) => (entry.private ? [] : parseToolPatterns(entry.repository)));
  const addresses = patterns.map(({ parts }) => parts.join('/')).filter((address) => !list.isPrivate(address));
  return [...new Set(addresses)].map((address) => address.slice(address.indexOf('/') + 1));
}
