import { Provider } from '../../address/address.ts';
import { LarderError } from '../../common/errors.ts';
import type { Config } from '../../settings/schema.ts';
import type { State } from '../../storage/state.ts';
import { isPublicRegistry } from '../../terraform/sources.ts';
import { type NamespaceHistory, noteHistory } from './namespace-history.ts';

/** The prefix of provider namespaces in the history. With it, no release mistakes them for namespaces of modules. */
const IN_HISTORY = 'providers of ';

/** A namespace of `providers.namespaces`. */
interface ProviderNamespace {
  /** The hostname in the addresses of its providers. */
  readonly hostname: string;
  readonly namespace: string;
  /** `HOSTNAME/NAMESPACE`. */
  readonly name: string;
  readonly isPrivate: boolean;
  /** False for a namespace that comes from another Larder. */
  readonly isPublishedHere: boolean;
}

/** Tells which providers are the company's own, and which of those need a token. An address may end after its namespace. */
export class ProviderNamespaces {
  readonly all: readonly ProviderNamespace[];

  /** @param state omitted by callers that need only the settings, and not the history */
  constructor(
    { providers, modules }: Pick<Config, 'providers' | 'modules'>,
    private readonly state?: State<NamespaceHistory>,
  ) {
    this.all = Object.entries(providers.namespaces).map(([key, { registry, anonymous }]) => {
      const [namespace = '', hostname = registry ?? modules.hostname ?? ''] = key.split('/').reverse();
      const name = `${hostname}/${namespace}`;
      return { hostname, namespace, name, isPrivate: anonymous === 'none', isPublishedHere: !registry };
    });
  }

  find(address: string): ProviderNamespace | undefined {
    const [hostname, namespace] = address.toLowerCase().split('/', 2);
    return this.all.find((own) => own.hostname === hostname && own.namespace === namespace);
  }

  /** Whether `larder publish` adds the versions of an address, so that it has no upstream. */
  isPublishedHere(address: string): boolean {
    return this.find(address)?.isPublishedHere ?? false;
  }

  /** A namespace that the settings leave out is private as long as the history has it. */
  isPrivate(address: string): boolean {
    return this.find(address)?.isPrivate ?? this.state?.value.private.includes(historyEntryOf(address)) ?? false;
  }

  /** Lists the private namespaces of a hostname, as `HOSTNAME/NAMESPACE`. */
  listPrivate(hostname: string): string[] {
    const names = [...this.all.map(({ name }) => name), ...this.listRemembered()];
    return names.filter((name) => name.startsWith(`${hostname}/`) && this.isPrivate(name));
  }

  /** Lists the namespaces that the history has as private, as `HOSTNAME/NAMESPACE`. */
  listRemembered(): string[] {
    const noted = this.state?.value.private.filter((entry) => entry.startsWith(IN_HISTORY)) ?? [];
    return noted.map((entry) => entry.slice(IN_HISTORY.length));
  }

  /** Returns the own namespace that an address at a public registry probably means, because its `source` lacks a hostname. */
  findMeant(address: string): ProviderNamespace | undefined {
    const [hostname, namespace] = address.toLowerCase().split('/', 2);
    if (!isPublicRegistry(hostname) || this.find(address)) return undefined;
    return this.all.find((own) => own.namespace === namespace);
  }

  /** Refuses an own namespace at a public registry, which would learn the name and could serve a stranger's provider. */
  refusalAtPublicRegistry(address: string): LarderError | undefined {
    const own = this.findMeant(address);
    if (!own) return undefined;
    const [hostname, ...path] = address.split('/');
    const message = `${own.namespace} is an own namespace, so ${hostname} is not asked`;
    return new LarderError('NOT_ALLOWED', `${message}; write ${[own.hostname, ...path].join('/')}`);
  }

  /** Reads a provider whose namespace may lack the hostname. @throws INVALID_ADDRESS unless it is published here */
  parsePublished(name: string, type: string): Provider {
    const published = this.all.filter(({ isPublishedHere }) => isPublishedHere);
    const [own, other] = published.filter((each) => [each.namespace, each.name].includes(name.toLowerCase()));
    if (own && !other) return Provider.parse(own.hostname, own.namespace, type);
    if (other) throw new LarderError('INVALID_ADDRESS', `several hostnames have ${name}; write HOSTNAME/${name}`);
    const meant = published.find((each) => [each.namespace, each.name].includes(name.replace(/\/[^/]*$/, '')));
    const hint = meant
      ? `write only ${meant.name}, because the zips name the provider`
      : 'use a namespace of your company, also for a fork; see "Your own providers" in the manual';
    throw new LarderError('INVALID_ADDRESS', `${name} is no namespace that this mirror publishes`, { hint });
  }

  /** Records that the namespace of a provider is private, here or at its upstream Larder. @throws STORAGE */
  async notePrivate(address: string): Promise<void> {
    await noteHistory(this.state, { names: [], private: [historyEntryOf(address)] });
  }

  /** Removes a namespace from the history. @throws STORAGE */
  async forget(name: string): Promise<void> {
    const isOther = (entry: string): boolean => entry !== historyEntryOf(name);
    await this.state?.update((history) => ({ ...history, private: history.private.filter(isOther) }));
  }
}

function historyEntryOf(address: string): string {
  return IN_HISTORY + address.toLowerCase().split('/', 2).join('/');
}
