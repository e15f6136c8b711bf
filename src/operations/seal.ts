import { LarderError } from '../errors.ts';
import type { State } from '../storage/state.ts';

export interface SealState {
  readonly sealed: boolean;
  /** The client that changed it last. */
  readonly by?: string;
  readonly changedAt?: string;
}

/** Whether upstreams may be asked. The setting `sealed` wins over what operators have stored. */
export class Seal {
  constructor(
    private readonly state: State<SealState>,
    private readonly configured: boolean,
  ) {}

  readonly isSealed = (): boolean => this.configured || this.state.value.sealed;

  describe(): SealState & { configured: boolean } {
    return { ...this.state.value, sealed: this.isSealed(), configured: this.configured };
  }

  /** @throws SEALED_BY_CONFIGURATION */
  async set(sealed: boolean, by: string): Promise<void> {
    if (this.configured && !sealed) {
      throw new LarderError('SEALED_BY_CONFIGURATION', 'this mirror is sealed by its settings', {
        hint: 'remove "sealed: true" and restart it',
      });
    }
    await this.state.update((old) =>
      old.sealed === sealed ? old : { sealed, by, changedAt: new Date().toISOString() },
    );
  }
}
