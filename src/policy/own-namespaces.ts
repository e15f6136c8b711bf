import { Module } from '../address/address.ts';
import { LarderError } from '../errors.ts';
import type { Config } from '../settings/schema.ts';
import { isPublicRegistry } from '../terraform/sources.ts';

type Settings = Pick<Config, 'modules' | 'upstreams' | 'publicUrl' | 'warm'>;

/**
 * Tells what an address under one of the mirror's own hostnames stands for. A namespace of `modules.namespaces` has the
 * company's own modules. Every other namespace is that of the default registry.
 */
export class OwnNamespaces {
  /** The hostname of the modules that this mirror makes from git tags; undefined when it has no own namespace. */
  readonly hostname: string | undefined;
  /** By the namespace in lower case. `hostname` is the one in the addresses of its modules. */
  private readonly namespaces = new Map<string, { hostname: string; isPrivate: boolean }>();
  private readonly ownNames = new Set<string>();
  private readonly defaultRegistry: string;

  constructor({ modules, upstreams, publicUrl, warm }: Settings) {
    this.defaultRegistry = upstreams.default;
    const entries = Object.entries(modules.namespaces);
    if (entries.length === 0 || !modules.hostname) return;
    this.hostname = modules.hostname;
    for (const [name, { registry = modules.hostname, anonymous }] of entries)
      this.namespaces.set(name, { hostname: registry, isPrivate: anonymous === 'none' });
    for (const name of [modules.hostname, ...warm.mirrorNames, ...(publicUrl ? [new URL(publicUrl).host] : [])])
      if (!Object.hasOwn(upstreams.hosts, name)) this.ownNames.add(name);
  }

  /** Whether a hostname stands for this mirror, and not for a registry. Always false without own namespaces. */
  isOwnName(hostname: string): boolean {
    return this.ownNames.has(hostname);
  }

  /** Returns the hostname under which the mirror keeps a namespace that is asked for under one of its own names. */
  hostnameOf(namespace: string): string {
    return this.namespaces.get(namespace.toLowerCase())?.hostname ?? this.defaultRegistry;
  }

  /**
   * Returns the address that rules, the store and the log know a module by. That of an own module is in lower case, so
   * that another spelling is no other module.
   */
  resolve(module: Module): Module {
    const { hostname, namespace, path } = module;
    const own = this.namespaces.get(namespace.toLowerCase());
    if (!this.isOwnName(hostname) && hostname !== own?.hostname) return module;
    return own ? Module.at(`${own.hostname}/${path.toLowerCase()}`) : Module.at(`${this.defaultRegistry}/${path}`);
  }

  /** Whether a module from `resolve` is in an own namespace. */
  includes({ hostname, namespace }: Module): boolean {
    return this.namespaces.get(namespace)?.hostname === hostname;
  }

  /** Whether an address is in an own namespace that anonymous clients may not read. */
  isPrivate(address: string): boolean {
    if (this.namespaces.size === 0) return false;
    const [hostname = '', namespace = ''] = address.toLowerCase().split('/', 2);
    const own = this.namespaces.get(namespace);
    return own?.isPrivate === true && own.hostname === hostname;
  }

  /** Whether a hostname has such a namespace. */
  hasPrivate(hostname: string): boolean {
    return [...this.namespaces.values()].some((own) => own.isPrivate && own.hostname === hostname);
  }

  /**
   * Returns why a public registry is not asked about a module; undefined when it may be. A `source` that lacks the
   * mirror's hostname would otherwise tell the registry the name, and install what a stranger has published under it.
   */
  refusalAtPublicRegistry(address: string): LarderError | undefined {
    if (this.namespaces.size === 0) return undefined;
    const [hostname = '', namespace = '', ...rest] = address.split('/');
    if (!isPublicRegistry(hostname) || !this.namespaces.has(namespace.toLowerCase())) return undefined;
    const own = [this.hostname, namespace, ...rest].join('/');
    return new LarderError(
      'NOT_ALLOWED',
      `${namespace} is an own namespace, so ${hostname} is not asked; write ${own}`,
    );
  }
}
