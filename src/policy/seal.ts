import * as z from 'zod';
import { LarderError } from '../errors.ts';
import type { State, StateFile } from '../storage/state.ts';

export interface SealState {
  readonly sealed: boolean;
  /** The client that changed it last. */
  readonly by?: string | undefined;
  readonly changedAt?: string | undefined;
}

export const SEAL_FILE: StateFile<SealState> = {
  path: 'state/seal.json',
  schema: z.object({ sealed: z.boolean(), by: z.string().optional(), changedAt: z.string().optional() }),
  initial: { sealed: false },
  summarize: ({ sealed }) => (sealed ? 'sealed' : 'not sealed'),
};

/** Whether upstreams may be asked. The setting `sealed` wins over what operators have stored. */
export class Seal {
  constructor(
    private readonly state: State<SealState>,
    private readonly configured: boolean,
  ) {}

  /** Also true while the stored seal has never been read. */
  readonly isSealed = (): boolean => this.configured || !this.state.isKnown || this.state.value.sealed;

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
