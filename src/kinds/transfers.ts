/** The kinds as `export` and `import` see them. Separate from `index.ts`, so that commands do not load the server. */
import type { KindName } from '../address/pattern.ts';
import type { Transfer } from '../transfer/transfer.ts';
import { moduleTransfer } from './modules/transfer.ts';
import { providerTransfer } from './providers/transfer.ts';
import { repositoryTransfer } from './repositories/transfer.ts';
import { toolTransfer } from './tools/transfer.ts';

export const TRANSFERS: Readonly<Record<KindName, Transfer>> = {
  provider: providerTransfer,
  module: moduleTransfer,
  repository: repositoryTransfer,
  tool: toolTransfer,
};

/** Returns the kind of a file in an export. Providers are at its top, so they get every file that no other kind owns. */
export function transferAt(path: string): Transfer {
  return Object.values(TRANSFERS).findLast((transfer) => transfer.owns(path)) ?? providerTransfer;
}
