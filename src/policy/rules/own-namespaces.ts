import { Module } from '../../address/address.ts';
import type { Pattern } from '../../address/pattern.ts';
import { wildcardSource } from '../../address/wildcards.ts';
import { LarderError } from '../../common/errors.ts';
import type { Config } from '../../settings/schema.ts';
import type { State } from '../../storage/state.ts';
import { isPublicRegistry } from '../../terraform/sources.ts';
import { overlap } from './block-list.ts';
import { NAMESPACE_HISTORY_FILE, type NamespaceHistory, type NamespaceName, noteHistory } from './namespace-history.ts';
import { ProviderNamespaces } from './provider-namespaces.ts';

type Settings = Pick<Config, 'modules' | 'providers' | 'upstreams' | 'publicUrl' | 'warm'>;

/** A namespace of the settings. `hostname` is the one in the addresses of its modules. */
interface Namespace extends NamespaceName {
  readonly isPrivate: boolean;
  /** Matches the addresses of its git repositories. Undefined for a namespace that comes from another Larder. */
  readonly repositories: RegExp | undefined;
}

/**
 * Tells what an address under one of the mirror's own hostnames stands for. A namespace of `modules.namespaces` has the
 * company's own modules, and one of `providers.namespaces` its own providers. Every other namespace is that of the default
 * registry. The methods are about modules, unless they say otherwise.
 */
export class OwnNamespaces {
  /** The mirror's name in the addresses of own modules and providers; undefined when no namespace is served under it. */
  readonly hostname: string | undefined;
  readonly providers: ProviderNamespaces;
  /** By the namespace in lower case. */
  private readonly namespaces = new Map<string, Namespace>();
  private readonly ownNames = new Set<string>();
  private readonly defaultRegistry: string;
  private readonly registries: readonly string[];

  /** @param state omitted by callers that need only the settings, and not the history */
  constructor(
    { modules, providers, upstreams, publicUrl, warm }: Settings,
    private readonly state?: State<NamespaceHistory>,
  ) {
    this.defaultRegistry = upstreams.default;
    this.registries = Object.keys(upstreams.hosts);
    const entries = Object.entries(modules.namespaces);
    this.providers = new ProviderNamespaces({ providers, modules }, state);
    const hasProviders = this.providers.all.some(({ hostname }) => hostname === modules.hostname);
    if (!modules.hostname || (entries.length === 0 && (!hasProviders || this.registries.includes(modules.hostname))))
      return;
    this.hostname = modules.hostname;
    for (const [namespace, { registry = modules.hostname, anonymous, repository, tag, directory }] of entries) {
      const address = repository?.replace(/^https:\/\//i, '');
      this.namespaces.set(namespace, {
        hostname: registry,
        namespace,
        source: address && `${address} ${tag} ${directory}`.trim(),
        isPrivate: anonymous === 'none',
        repositories: address ? compileRepository(address) : undefined,
      });
    }
    for (const name of [modules.hostname, ...warm.mirrorNames, ...(publicUrl ? [new URL(publicUrl).host] : [])])
      if (!Object.hasOwn(upstreams.hosts, name)) this.ownNames.add(name);
  }

  /** Whether a hostname stands for this mirror, and not for a registry. Always false without own namespaces. */
  isOwnName(hostname: string): boolean {
    return this.ownNames.has(hostname);
  }

  /** Returns the canonical hostname of a namespace that a client has requested under one of the mirror's own names. */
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
  includes({ hostname, namespace }: NamespaceName): boolean {
    return this.namespaces.get(namespace)?.hostname === hostname;
  }

  /**
   * Whether an address is in an own namespace that anonymous clients may not read. A namespace that the settings leave
   * out is private if it ever was, here or at the Larder that it comes from.
   */
  isPrivate(address: string): boolean {
    const [hostname = '', namespace = ''] = address.toLowerCase().split('/', 2);
    const own = this.namespaces.get(namespace);
    if (own?.hostname === hostname) return own.isPrivate;
    return this.history.private.includes(`${hostname}/${namespace}`);
  }

  /** Whether a hostname has a private namespace. */
  hasPrivate(hostname: string): boolean {
    const all = [...this.listPrivate(), ...this.history.private];
    return all.some((address) => address.startsWith(`${hostname}/`) && this.isPrivate(address));
  }

  /** Whether the modules of a private namespace are made from a repository. */
  isPrivateRepository(address: string): boolean {
    return [...this.namespaces.values()].some((own) => own.isPrivate && own.repositories?.test(address));
  }

  /**
   * Lists the patterns that cover own modules under their present addresses, for a pattern that covers them under another
   * name: an earlier or a second hostname, or an earlier name of the namespace.
   * @param host the only hostname that the pattern applies to, if there is one
   */
  translate(pattern: Pattern, host?: string): Pattern[] {
    if (this.namespaces.size === 0) return [];
    const fits = fitsName(pattern, host);
    return [...this.namespaces.values()]
      .filter((own) => !fits(own) && this.listNamesOf(own).some(fits))
      .map((own) => pattern.movedTo(own.hostname, own.namespace));
  }

  /**
   * The inverse of `translate`: lists the patterns that cover the same content under its other names.
   * @param asked the hostname that the aliases must have; by default, the hostnames that this mirror no longer has
   * @param host the only hostname that the pattern applies to, if there is one
   */
  listAliases(pattern: Pattern, asked: string | undefined, host?: string): { pattern: Pattern; isPrivate: boolean }[] {
    const fits = fitsName(pattern, host);
    const namespaces = [...this.namespaces.values()];
    const isWanted = ({ hostname }: NamespaceName): boolean => (asked ? hostname === asked : !this.isOwnName(hostname));
    const aliases = namespaces.filter(fits).flatMap((own) =>
      this.listNamesOf(own)
        .filter((name) => isWanted(name) && !fits(name))
        .map((name) => ({ pattern: pattern.movedTo(name.hostname, name.namespace), isPrivate: own.isPrivate })),
    );
    // Under an own name, all other namespaces are those of the default registry.
    const fitsAt = (hostname: string, namespace = '*'): boolean => fits({ hostname, namespace });
    const isOnlyOfDefault =
      fitsAt(this.defaultRegistry) && !namespaces.some(({ namespace }) => fitsAt(this.defaultRegistry, namespace));
    if (asked && this.isOwnName(asked) && isOnlyOfDefault && !fitsAt(asked))
      aliases.push({ pattern: pattern.movedTo(asked), isPrivate: false });
    return [...new Map(aliases.map((alias) => [alias.pattern.text, alias])).values()];
  }

  /** Lists the namespaces that are no longer in the settings and had the same modules as this one, the latest first. */
  listEarlier(namespace: string): string[] {
    const source = this.namespaces.get(namespace)?.source;
    const earlier = this.history.names.filter((name) => name.source === source && !this.namespaces.has(name.namespace));
    return source ? [...new Set(earlier.map((name) => name.namespace).reverse())] : [];
  }

  /** Returns why the modules stored under an earlier name of an own namespace are not served; undefined for any other name. */
  explainEarlierName({ hostname, namespace }: NamespaceName): LarderError | undefined {
    const own = this.namespaces.get(namespace);
    if (own?.hostname === hostname || this.registries.includes(hostname)) return undefined;
    const wasOwn = this.history.names.some(
      (name) => name.source && name.hostname === hostname && name.namespace === namespace,
    );
    if (!wasOwn) return undefined;
    const settings = [
      ...(hostname === this.hostname ? [] : [`set modules.hostname to ${hostname}`]),
      ...(own ? [] : [`restore modules.namespaces.${namespace}`]),
    ];
    const name = `${hostname}/${namespace}`;
    return new LarderError('NOT_ALLOWED', `the own modules stored under the earlier name ${name} are not served`, {
      hint: `to serve and export them, ${settings.join(' and ')}; to drop them, run larder purge '${name}/*/*'`,
    });
  }

  /** Whether a pattern matches a hostname that own namespaces have or ever had. */
  fitsAnyHostname(pattern: Pattern): boolean {
    return [...this.listNames(), ...this.history.names].some(({ hostname }) => pattern.matchesHost(hostname));
  }

  /**
   * Adds what the settings say to the history.
   * @param strays the patterns of blocks whose hosts are not mirrored. In a store of 0.4, which has no history, only these
   *   reveal an earlier hostname.
   * @throws STORAGE
   */
  noteSettings(strays: readonly Pattern[]): Promise<void> {
    const earlier = strays
      .map(({ parts: [hostname = '', namespace = ''] }) => ({ hostname, namespace }))
      .filter(({ namespace }) => this.history.names.length === 0 && this.namespaces.has(namespace));
    const names = [...earlier, ...this.listNames()];
    return noteHistory(this.state, { names, private: this.listPrivate() });
  }

  /** Records that the upstream Larder of a module has marked it as private. @throws STORAGE */
  async notePrivate(module: Module): Promise<void> {
    if (this.includes(module) || isPublicRegistry(module.hostname)) return;
    await noteHistory(this.state, { names: [], private: [`${module.hostname}/${module.namespace.toLowerCase()}`] });
  }

  /** Returns a function that tells whether the history is still the same. */
  watch(): () => boolean {
    return this.state?.watch() ?? (() => true);
  }

  /**
   * Returns an error if a module must not be requested from a public registry. A `source` that lacks the mirror's
   * hostname would otherwise reveal the name to the registry, and install what a stranger has published under it.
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

  private get history(): NamespaceHistory {
    return this.state?.value ?? NAMESPACE_HISTORY_FILE.initial;
  }

  /** Lists each namespace of the settings under each hostname at which clients can have it. */
  private listNames(): NamespaceName[] {
    return [...this.namespaces.values()].flatMap(({ hostname: own, namespace, source }) =>
      Array.from(new Set([own, ...this.ownNames]), (hostname) => ({ hostname, namespace, source })),
    );
  }

  /** Lists the names that a namespace has or ever had. */
  private listNamesOf(own: Namespace): NamespaceName[] {
    return [...this.listNames(), ...this.history.names].filter(
      ({ namespace, source }) => namespace === own.namespace || (source && source === own.source),
    );
  }

  private listPrivate(): string[] {
    const privateOnes = [...this.namespaces.values()].filter(({ isPrivate }) => isPrivate);
    return privateOnes.map(({ hostname, namespace }) => `${hostname}/${namespace}`);
  }
}

/** Returns a function that tells whether a pattern covers anything under a name. */
function fitsName(pattern: Pattern, host: string | undefined): (name: NamespaceName) => boolean {
  return ({ hostname, namespace }) =>
    (host ?? hostname) === hostname && overlap({ parts: [hostname, namespace] }, pattern);
}

/** Returns an expression for the addresses that the template of a repository can have. */
function compileRepository(template: string): RegExp {
  const wildcards = template.replace(/(?:\.git)?\/?$/, '').replace(/\{\w+\}/g, '*');
  return new RegExp(`^${wildcardSource(wildcards, '[^/]')}$`, 'iu');
}
