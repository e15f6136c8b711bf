/** The steps on the way to another host, each with the client that the server uses for it. */
import type { Socket } from 'node:net';
import { Module, type Provider } from '../../address/address.ts';
import { hasCode, LarderError } from '../../errors.ts';
import { within } from '../../storage/guard.ts';
import { checkAddress, lookUp } from '../../upstream/address-guard.ts';
import type { UpstreamClient } from '../../upstream/client.ts';
import { discover, discoveryUrl, type Services, serviceUrl } from '../../upstream/discovery.ts';
import { unreachable } from '../../upstream/failures.ts';
import { proxyFor } from '../../upstream/proxy.ts';
import type { Upstream } from '../../upstream/upstream.ts';
import type { Examination, Outcome, Step } from './checks.ts';

const LOOKUP_MS = 10_000;
/** How the answer of another Larder begins. */
const SEALED_THERE = '"the mirror is sealed';

/** Checks DNS, the connection through the proxy if there is one, and the certificate. */
export function connectionSteps(client: UpstreamClient, upstream: Upstream, url: URL): Step[] {
  const open = (): Promise<Socket> => client.connectionsOf(upstream).open(url);
  const checkDns = async (): Promise<string> => {
    if (!upstream.privateNetwork) checkAddress(url);
    if (proxyFor(url)) return `the proxy looks ${url.hostname} up`;
    const looking = within(LOOKUP_MS, lookUp(url, upstream.privateNetwork), () => new Error('DNS timeout'));
    const found = await looking.catch((error) => Promise.reject(unreachable(url, error)));
    return `${url.hostname} is at ${found.map(({ address }) => address).join(', ')}`;
  };
  const checkConnection = async (): Promise<string> => {
    (await open()).destroy();
    const proxy = proxyFor(url);
    return proxy ? `through the proxy ${proxy.host}` : 'without a proxy';
  };
  const checkTls = async (): Promise<string> => {
    const socket = await open();
    try {
      const { issuer, valid_to: end } = (await client.connectionsOf(upstream).secure(url, socket)).getPeerCertificate();
      return `issued by ${JSON.stringify(issuer?.CN ?? issuer?.O ?? '')}, valid until ${dayOf(end)}`;
    } catch (error) {
      throw unreachable(url, error);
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

/** Checks a registry. @param addresses private ones, with which it shows whether it accepts the credentials */
export function ofRegistry(client: UpstreamClient, upstream: Upstream, addresses: (Provider | Module)[]): Examination {
  const { hostname } = upstream;
  let services: Services = {};
  const checkDiscovery = async (): Promise<string> => {
    services = await discover(client, upstream);
    const [problem] = Object.values(services.problems ?? {});
    if (problem) throw new LarderError('UPSTREAM_INVALID', problem);
    return (['providers.v1', 'modules.v1'] as const).filter((id) => services[id]).join(' and ');
  };
  const checkAddressOf = (address: Provider | Module): Step => [
    `credentials for ${address.path}`,
    () => {
      const base = serviceUrl(services, address instanceof Module ? 'modules.v1' : 'providers.v1', hostname);
      return checkCredentials(client, upstream, new URL(`${address.path}/versions`, base), true);
    },
  ];
  const checkAnyAddress = (): Outcome => {
    const { 'providers.v1': providers, 'modules.v1': modules } = services;
    const path = providers ? 'larder/doctor/versions' : 'larder/doctor/probe/versions';
    return checkCredentials(client, upstream, new URL(path, providers ?? modules), false);
  };
  const [first] = Object.values(upstream.services ?? {});
  const connection = connectionSteps(client, upstream, first ? new URL(`${first}`) : discoveryUrl(upstream));
  return {
    subject: hostname,
    steps: [...connection, ['discovery', checkDiscovery]],
    targets: addresses.length > 0 ? addresses.map(checkAddressOf) : [['credentials', checkAnyAddress]],
  };
}

/**
 * Asks with the token and without it. Only a different answer shows that the registry has accepted it.
 * @param exists whether the URL is that of a real address
 */
async function checkCredentials(client: UpstreamClient, upstream: Upstream, url: URL, exists: boolean): Outcome {
  if (upstream.forwardsToken) return { notChecked: 'clients send their own' };
  const ask = (asked: Upstream): Promise<LarderError | undefined> =>
    client.getJson(asked, url).then(
      () => undefined,
      (error) =>
        hasCode(error, 'NOT_FOUND', 'UPSTREAM_REFUSED') || error.message.includes(SEALED_THERE)
          ? error
          : Promise.reject(error),
    );
  const unknown = { notChecked: `name a private address, as in larder doctor ${upstream.hostname}/acme/widget` };
  const error = await ask(upstream);
  if (error?.message.includes(SEALED_THERE)) return { notChecked: `${url.host} is a sealed mirror` };
  // A good token may be limited to other addresses than the made-up one.
  const isForAll = [' answered 401 ', `"${upstream.hostname} is not mirrored here"`];
  if (error && (exists || isForAll.some((text) => error.message.includes(text)))) throw error;
  if (!(await upstream.token())) return hasCode(error, 'UPSTREAM_REFUSED') ? unknown : 'none are set or asked for';
  const without = await ask({ ...upstream, token: async () => undefined });
  const isAccepted = exists ? without : error?.code !== 'UPSTREAM_REFUSED' && without?.code === 'UPSTREAM_REFUSED';
  return isAccepted ? 'the token is accepted' : unknown;
}

export function dayOf(time: string): string {
  return new Date(time).toISOString().slice(0, 10);
}
