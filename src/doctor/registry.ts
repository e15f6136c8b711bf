import { Module, type Provider } from '../address/address.ts';
import { hasCode, LarderError } from '../common/errors.ts';
import { connectionSteps } from '../upstream/doctor/connection-steps.ts';
import type { Examination, Outcome, Step } from '../upstream/doctor/examination.ts';
import type { UpstreamClient } from '../upstream/http-client.ts';
import { discover, discoveryUrl, MIRRORED, type Services, serviceUrl } from '../upstream/registry/discovery.ts';
import type { Upstream } from '../upstream/upstream.ts';
import type { Downloads } from './download.ts';

interface RegistryTargets {
  /** The providers and modules to download. Private ones also show whether the registry accepts the credentials. */
  readonly addresses: readonly (Provider | Module)[];
  /** Whether `doctor` chooses a provider to download, because the operator has named nothing at all. */
  readonly needsSample: boolean;
  readonly downloads: Downloads;
}

/** Checks the connection to a registry, its credentials, and downloads from it. */
export function ofRegistry(client: UpstreamClient, upstream: Upstream, targets: RegistryTargets): Examination {
  const { addresses, needsSample, downloads } = targets;
  const { hostname } = upstream;
  let services: Services = {};
  const checkDiscovery = async (): Promise<string> => {
    services = await discover(client, upstream);
    const [problem] = Object.values(services.problems ?? {});
    if (problem) throw new LarderError('UPSTREAM_INVALID', problem);
    return MIRRORED.filter((id) => services[id]).join(' and ');
  };
  const checkCredentialsAt = (url: URL, exists: boolean): Outcome =>
    downloads.hosts.watchHost(url, () => checkCredentials(client, upstream, url, exists));
  const stepsOf = (address: Provider | Module): Step[] => {
    const checkAddress = (): Outcome => {
      const base = serviceUrl(services, address instanceof Module ? 'modules.v1' : 'providers.v1', hostname);
      return checkCredentialsAt(new URL(`${address.path}/versions`, base), true);
    };
    return inOrder(
      [`credentials for ${address.path}`, checkAddress],
      [`download of ${address.path}`, () => downloads.follow(upstream, services, address)],
    );
  };
  const checkAnyAddress = (): Outcome => {
    const { 'providers.v1': providers, 'modules.v1': modules } = services;
    const path = providers ? 'larder/doctor/versions' : 'larder/doctor/probe/versions';
    return checkCredentialsAt(new URL(path, providers ?? modules), false);
  };
  const [first] = Object.values(upstream.services ?? {});
  const url = first ? new URL(`${first}`) : discoveryUrl(upstream);
  const steps: Step[] = [...connectionSteps(client, upstream, url), ['discovery', checkDiscovery]];
  const credentials: Step = ['credentials', checkAnyAddress];
  const sample: Step = ['download', () => downloads.followSample(upstream, services)];
  const withoutAddress = needsSample ? inOrder(credentials, sample) : [credentials];
  return {
    subject: hostname,
    steps: steps.map(([name, run]) => [name, () => downloads.hosts.watchHost(url, run)]),
    targets: addresses.length > 0 ? addresses.flatMap(stepsOf) : withoutAddress,
  };
}

/** Returns two steps, of which the second is not checked if the first has failed. */
function inOrder([firstName, runFirst]: Step, [secondName, runSecond]: Step): Step[] {
  let hasPassed = false;
  const first = async (): Outcome => {
    const found = await runFirst();
    hasPassed = true;
    return found;
  };
  const second = async (): Outcome => (hasPassed ? runSecond() : { notChecked: `the check "${firstName}" has failed` });
  return [
    [firstName, first],
    [secondName, second],
  ];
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
        hasCode(error, 'NOT_FOUND', 'UPSTREAM_REFUSED') || error.answer?.meaning === 'sealed'
          ? error
          : Promise.reject(error),
    );
  const unknown = { notChecked: `name a private address, as in larder doctor ${upstream.hostname}/acme/widget` };
  const error = await ask(upstream);
  if (error?.answer?.meaning === 'sealed') return { notChecked: `${url.host} is a sealed mirror` };
  // A valid token may be limited to other addresses than the made-up one, so only an error about all addresses is a failure.
  const concernsAll = error?.answer?.status === 401 || error?.answer?.meaning === 'registry not mirrored';
  if (error && (exists || concernsAll)) throw error;
  if (!(await upstream.token())) return hasCode(error, 'UPSTREAM_REFUSED') ? unknown : 'none are set or asked for';
  const without = await ask({ ...upstream, token: async () => undefined });
  const isAccepted = exists ? without : error?.code !== 'UPSTREAM_REFUSED' && without?.code === 'UPSTREAM_REFUSED';
  return isAccepted ? 'the token is accepted' : unknown;
}
