import { vi } from 'vitest';
import { loadConfig } from '../../src/cli/server/load-config.ts';
import { Metrics } from '../../src/common/metrics.ts';
import { type Rules, readRules } from '../../src/policy/rules/rules.ts';
import type { Files } from '../../src/storage/files.ts';
import { StateStore } from '../../src/storage/state-store.ts';
import type { Witness } from '../../src/storage/witness.ts';

/** Opens the state in some files, with a logger whose calls can be checked. */
export function openStore(files: Files, witness?: Witness, metrics = new Metrics()): StateStore {
  return new StateStore(files, witness, { info: vi.fn(), warn: vi.fn(), error: vi.fn() } as never, metrics);
}

/** The rules of a mirror without settings. */
export function defaultRules(): Rules {
  return readRules(loadConfig(undefined, {}));
}
