/** The hosts behind the public registries, and a proxy that allows only some hosts. */
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { ROOT } from './manual.ts';
import { listen, relay } from './proxy.ts';
import type { Handler, Registry } from './registry.ts';

export const ASSETS = 'release-assets.githubusercontent.com';
const STAND_IN = 'files.example.test';

/**
 * Moves the files of all providers to where the public registries have them: HashiCorp's own at its release site, and all
 * others at GitHub, which redirects to another host.
 */
export function usePublicFileHosts(registry: Registry): void {
  registry.on(/\/v1\/providers\/.*\/download\//, (req, res, next) => {
    const isOfHashiCorp = req.headers.host === 'registry.terraform.io' && req.url?.includes('/hashicorp/');
    const host = isOfHashiCorp ? 'releases.hashicorp.com' : 'github.com';
    res.setHeader('transfer-encoding', 'chunked');
    next((body) => [Buffer.from(`${body}`.replaceAll(STAND_IN, host))]);
  });
  registry.on(' github.com/registry.', (req, res) =>
    res.writeHead(302, { location: `https://${ASSETS}${req.url}?sig=link-secret` }).end(),
  );
  const serveFile: Handler = (req, _res, next) => {
    req.headers.host = STAND_IN;
    next();
  };
  for (const host of [ASSETS, 'releases.hashicorp.com']) registry.on(` ${host}/registry.`, serveFile);
}

/** Returns the hosts that the manual's table for firewalls calls required. */
export function readRequiredHosts(): string[] {
  const page = readFileSync(join(ROOT, 'docs/upstreams.md'), 'utf8');
  return Array.from(page.matchAll(/^\| `([^`]+)` \| required/gm), ([, host = '']) => host);
}

/** Starts a proxy that refuses all other hosts. Returns its URL, and each host that it was asked for. */
export async function startAllowList(
  registry: Registry,
  allowed: readonly string[],
): Promise<{ url: string; asked: Set<string> }> {
  const asked = new Set<string>();
  const server = createServer().on('connect', ({ url = '' }, client: Socket) => {
    const host = url.replace(/:443$/, '');
    asked.add(host);
    client.on('error', () => {});
    if (allowed.includes(host)) relay(client, registry, 'HTTP/1.1 200 OK\r\n\r\n');
    else client.end('HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n');
  });
  return { url: `http://${await listen(server)}`, asked };
}
