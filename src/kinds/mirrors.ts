import { type Module, noAddress } from '../address/address.ts';
import type { Program } from '../address/archive.ts';
import { KIND_NAMES, type Subject } from '../address/pattern.ts';
import type { Tool } from '../address/tool.ts';
import { LarderError } from '../common/errors.ts';
import type { View, Views } from '../mirror/view.ts';
import type { Client } from '../policy/identity/client.ts';
import type { Kinds } from './index.ts';
import type { MirroredModule } from './modules/mirrored-module.ts';
import type { MirroredProvider } from './providers/mirrored-provider.ts';
import type { MirroredRepository } from './repositories/mirrored-repository.ts';
import type { MirroredTool } from './tools/mirrored-tool.ts';

/** An opened address of any kind that has versions. */
export type AnyMirrored = ReturnType<NonNullable<Kinds[keyof Kinds]['versioned']>['open']>;

/** One client's access to all kinds. These methods, and those of the returned objects, throw policy refusals. */
export interface Mirror {
  /** Whether the lists of versions have only what is stored. */
  isSealed(): boolean;
  /** Opens a provider or a CLI. */
  openProvider(program: Program): MirroredProvider;
  openModule(module: Module): MirroredModule;
  openRepository(url: URL): MirroredRepository;
  openTool(tool: Tool): MirroredTool;
  /** Opens what `Mirrors.identify` has returned. */
  open(subject: Subject): AnyMirrored;
}

/** Opens what is mirrored for operations that span several kinds. */
export class Mirrors {
  constructor(
    private readonly kinds: Kinds,
    private readonly views: Views,
  ) {}

  for(client: Client): Mirror {
    return this.create(this.views.for(client));
  }

  forJob(client: Client): Mirror {
    return this.create(this.views.forJob(client));
  }

  /** Returns an access whose failed requests to registries raise no alarm. */
  optionalFor(client: Client): Mirror {
    return this.create(this.views.optionalFor(client));
  }

  /** Returns the access that the client would have if the mirror were sealed. */
  sealedFor(client: Client): Mirror {
    return this.create(this.views.sealedFor(client));
  }

  /**
   * Reads the address of anything that has versions. Later kinds are tried first, because providers and modules are
   * recognized by the number of their parts alone.
   * @throws INVALID_ADDRESS
   */
  identify(text: string): Subject {
    for (const kind of KIND_NAMES.toReversed()) {
      const address = this.kinds[kind].versioned?.identify(text);
      if (address !== undefined) return { kind, address };
    }
    throw noAddress(text);
  }

  private create(view: View): Mirror {
    const { kinds } = this;
    return {
      isSealed: view.isSealed,
      openProvider: (program) => kinds.provider.open(program, view),
      openModule: (module) => kinds.module.open(module, view),
      openRepository: (url) => kinds.repository.open(url, view),
      openTool: (tool) => kinds.tool.open(tool, view),
      open: ({ kind, address }) => {
        const { versioned } = kinds[kind];
        if (!versioned) throw new LarderError('INVALID_ADDRESS', `${address} has no versions`);
        return versioned.open(address, view);
      },
    };
  }
}
