/** The checks of `doctor` for the connection to a host. They use the same HTTP client and settings as the server. */
import type { Socket } from 'node:net';
import { within } from '../../common/async.ts';
import { unreachable } from '../failures.ts';
import type { UpstreamClient } from '../http-client.ts';
import { checkAddress, lookUp } from '../network/address-guard.ts';
import type { Upstream } from '../upstream.ts';
import type { Step } from './examination.ts';

const LOOKUP_MS = 10_000;

/** Checks DNS, the connection through the proxy if there is one, and the certificate. */
export function connectionSteps(client: UpstreamClient, upstream: Upstream, url: URL): Step[] {
  const { network } = client;
  const open = (): Promise<Socket> => client.connectionsOf(upstream).open(url);
  const checkDns = async (): Promise<string> => {
    if (!upstream.privateNetwork) checkAddress(url);
    if (network.proxyFor(url)) return `the proxy looks ${url.hostname} up`;
    const looking = within(LOOKUP_MS, lookUp(url, upstream.privateNetwork), () => new Error('DNS timeout'));
    const found = await looking.catch((error) => Promise.reject(unreachable(network, url, error)));
    return `${url.hostname} is at ${found.map(({ address }) => address).join(', ')}`;
  };
  const checkConnection = async (): Promise<string> => {
    (await open()).destroy();
    const proxy = network.proxyFor(url);
    return proxy ? `through the proxy ${proxy.host}` : 'without a proxy';
  };
  const checkTls = async (): Promise<string> => {
    const socket = await open();
    try {
      const { issuer, valid_to: end } = (await client.connectionsOf(upstream).secure(url, socket)).getPeerCertificate();
      return `issued by ${JSON.stringify(issuer?.CN ?? issuer?.O ?? '')}, valid until ${dayOf(end)}`;
    } catch (error) {
      throw unreachable(network, url, error);
    } finally {
      socket.destroy();
    }
  };
  return [
    ['DNS', checkDns],
    ['connection', checkConnection],
    ['TLS', checkTls],
  ];
}

export function dayOf(time: string): string {
  return new Date(time).toISOString().slice(0, 10);
}
