/** Tells users which mirror or store a command works on, so that they do not mistake its output for another's. */

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import { LarderError } from '../../common/errors.ts';
import { moduleLayout } from '../../kinds/modules/layout.ts';
import { providerLayout } from '../../kinds/providers/layout.ts';
import { canAsk, confirm, printError } from '../output/print.ts';

/** What a command works on: the URL of a mirror, or the directory or the bucket of a store. */
export type Target = { readonly server: string } | { readonly store: string };

export const HOW_TO_NAME_A_TARGET =
  'name a mirror with --server or larder login, or a store with --config or LARDER_DATA';

export function describeTarget(target: Target): string {
  return 'server' in target ? `the mirror at ${target.server}` : `the store in ${target.store}`;
}

/** Names the target on standard error. With `--json`, the JSON output names it instead. */
export function announceTarget(target: Target, { json }: { readonly json?: true }): void {
  if (!json) printError([`larder: working on ${describeTarget(target)}`]);
}

export function hasStore(directory: string): boolean {
  return ['state', providerLayout.root, moduleLayout.root].some((name) => existsSync(resolve(directory, name)));
}

/** Asks a person at a terminal before a store is created. A script gets a warning. @throws NOT_FOUND unless they agree */
export async function confirmNewStore(directory: string): Promise<void> {
  const missing = `there is no store in ${resolve(directory)}`;
  if (!canAsk()) {
    printError([
      `larder: warning: ${missing}, so a new one is created; to use a running mirror, add --server or run larder login`,
    ]);
    return;
  }
  if (!(await confirm(`${missing}, and you have not named a mirror. Create a store there?`)))
    throw new LarderError('NOT_FOUND', missing, { hint: HOW_TO_NAME_A_TARGET });
}
