import { isIP } from 'node:net';
import { domainToASCII } from 'node:url';
import ipaddr from 'ipaddr.js';
import { LarderError } from '../../common/errors.ts';

const DEFAULT_PORTS: Record<string, number> = { 'http:': 80, 'https:': 443, 'socks5:': 1080, 'socks5h:': 1080 };

/**
 * Returns the egress proxy for a URL. Reads HTTPS_PROXY, HTTP_PROXY and NO_PROXY as Go does, and so as the CLIs do.
 * The result may hold a password.
 * @see https://pkg.go.dev/golang.org/x/net/http/httpproxy#Config
 * @throws UPSTREAM_UNREACHABLE when the variable does not name a proxy
 */
export function proxyFor(url: URL, env: NodeJS.ProcessEnv): URL | undefined {
  const read = (name: string): string => (env[name] || env[name.toLowerCase()] || '').trim();
  const variable = { 'https:': 'HTTPS_PROXY', 'http:': 'HTTP_PROXY' }[url.protocol];
  const text = variable && read(variable);
  if (!text || isLoopback(hostOf(url))) return undefined;
  const exceptions = read('NO_PROXY').match(/[^\s,]+/g) ?? [];
  if (exceptions.some((exception) => covers(exception, url))) return undefined;
  const proxy = URL.parse(text.includes('://') ? text.replace(/^socks:/, 'socks5:') : `http://${text}`);
  // An @ after the host means that part of the login was parsed as the host, and messages would reveal it.
  const isCutOff = proxy && `${proxy.pathname}${proxy.search}${proxy.hash}`.includes('@');
  if (proxy?.hostname && proxy.protocol in DEFAULT_PORTS && !isCutOff) return proxy;
  throw new LarderError('UPSTREAM_UNREACHABLE', `${url.host} cannot be reached: ${variable} does not name a proxy`, {
    hint: 'write it like http://USER:PASSWORD@proxy.corp.example:3128, and percent-encode # / ? in the password',
  });
}

/** Returns the name or address in a URL, without the brackets of IPv6. */
export function hostOf({ hostname }: URL): string {
  return hostname.replace(/^\[|\]$/g, '');
}

/** Returns the port of a URL, also when it is the default of its scheme. */
export function portOf({ port, protocol }: URL): number {
  return Number(port || DEFAULT_PORTS[protocol]);
}

function isLoopback(host: string): boolean {
  return isIP(host) ? ipaddr.process(host).range() === 'loopback' : host === 'localhost';
}

/** Whether an entry of NO_PROXY covers a URL. A range covers only addresses in URLs: names are not looked up. */
function covers(entry: string, url: URL): boolean {
  if (entry === '*') return true;
  const host = hostOf(url);
  const address = isIP(host) ? ipaddr.process(host) : undefined;
  if (ipaddr.isValidCIDR(entry)) {
    const [network, bits] = ipaddr.parseCIDR(entry);
    return address?.kind() === network.kind() && address.match(network, bits);
  }
  const [, name = entry, port] = /^\[(.+)\](?::(\d+))?$/.exec(entry) ?? /^([^:]+):(\d+)$/.exec(entry) ?? [];
  if (port && Number(port) !== portOf(url)) return false;
  if (address) return isIP(name) > 0 && `${ipaddr.process(name)}` === `${address}`;
  const withoutDot = name.replace(/^\*?\./, '');
  const domain = domainToASCII(withoutDot);
  // With a leading dot, only subdomains are meant.
  return domain !== '' && (host.endsWith(`.${domain}`) || (host === domain && name === withoutDot));
}
