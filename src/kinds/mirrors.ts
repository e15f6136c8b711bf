import { isCli, type Module, type Provider } from '../address/address.ts';
import type { Version } from '../address/version.ts';
import type { MetadataCache } from '../cache/metadata-cache.ts';
import { type Publication, readDates } from '../mirror/dates.ts';
import type { Mirrored } from '../mirror/mirrored.ts';
import type { Parts } from '../mirror/parts.ts';
import type { Upstreams } from '../mirror/upstreams.ts';
import type { Client } from '../policy/client.ts';
import { type ApiTarget, locateApi } from '../protocols/registry-api-target.ts';
import { MirroredModule } from './modules/mirrored-module.ts';
import { findSuggestion } from './providers/legacy-names.ts';
import { MirroredCli, MirroredProvider } from './providers/mirrored-provider.ts';
import { MirroredRepository } from './repositories/mirrored-repository.ts';

/** What one client can have. These methods, and those of what they return, throw the refusals of the policy. */
export interface Mirror {
  openProvider(provider: Provider): MirroredProvider;
  openModule(module: Module): MirroredModule;
  openRepository(url: URL): MirroredRepository;
}

/** The only way to what is mirrored, so that nothing gets around the policy. */
export class Mirrors {
  /** @param sealedMetadata a cache of its own, so that no client shares a load that asks nobody */
  constructor(
    private readonly parts: Parts,
    private readonly upstreams: Upstreams,
    private readonly sealedMetadata: MetadataCache,
  ) {}

  for(client: Client): Mirror {
    return this.create(this.parts, client);
  }

  /** Returns what the client could have if the mirror were sealed. */
  sealedFor(client: Client): Mirror {
    return this.create({ ...this.parts, metadata: this.sealedMetadata, isSealed: () => true }, client);
  }

  /** Returns a mirror without rules, for maintaining the store. It must serve no client. */
  forMaintenance(): Mirror {
    return this.create(this.parts, undefined);
  }

  /** Returns where a request for another API of a registry goes. @throws NOT_FOUND, or a refusal of the policy */
  locateApi(client: Client, hostname: string, path: string): Promise<ApiTarget> {
    return locateApi(this.parts, this.for(client), client, this.upstreams.get(hostname, client.token), path);
  }

  /** Returns when versions were published, as far as their registry says. */
  readDates(mirrored: Mirrored, versions: readonly Version[]): Promise<Publication> {
    return readDates(this.parts, mirrored, { wanted: versions, canDoWithout: false });
  }

  /** Returns the provider that a client probably means by one that does not exist. @throws NOT_FOUND */
  findSuggestion(client: Client, missing: MirroredProvider): Promise<Provider> {
    return findSuggestion(this.parts, client, missing);
  }

  private create(parts: Parts, client: Client | undefined): Mirror {
    const upstreamOf = ({ hostname }: Provider | Module) => this.upstreams.get(hostname, client?.token);
    return {
      openProvider: (provider) => {
        const Kind = isCli(provider) ? MirroredCli : MirroredProvider;
        return new Kind(parts, upstreamOf(provider), provider, client);
      },
      openModule: (module) => new MirroredModule(parts, upstreamOf(module), module, client),
      openRepository: (url) => new MirroredRepository(parts, url, client),
    };
  }
}
