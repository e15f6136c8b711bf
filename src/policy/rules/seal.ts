import * as z from 'zod';
import { LarderError } from '../../common/errors.ts';
import type { Infer } from '../../schemas.ts';
import type { State, StateFile } from '../../storage/state.ts';

const sealStateSchema = z.object({
  sealed: z.boolean(),
  by: z.string().optional().describe('The client that changed it last'),
  changedAt: z.string().optional().meta({ format: 'date-time' }), // any text is read, so that a mistyped time cannot make the file unreadable
});
export type SealState = Infer<typeof sealStateSchema>;

export const sealStatusSchema = sealStateSchema.extend({
  configured: z.boolean().describe('Whether the settings seal it'),
});
export type SealStatus = Infer<typeof sealStatusSchema>;

export const SEAL_FILE: StateFile<SealState> = {
  path: 'state/seal.json',
  schema: sealStateSchema,
  initial: { sealed: false },
  summarize: ({ sealed }) => (sealed ? 'sealed' : 'not sealed'),
};

/** A sealed mirror sends no requests to upstreams. The setting `sealed` overrides the stored state. */
export class Seal {
  constructor(
    private readonly state: State<SealState>,
    private readonly configured: boolean,
  ) {}

  /** Also true until the stored state has been read for the first time. */
  readonly isSealed = (): boolean => this.configured || !this.state.isKnown || this.state.value.sealed;

  describe(): SealStatus {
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
