import type { Problem } from '../configuration/configuration.ts';
import { LarderError } from '../errors.ts';
import type { ItemProgress } from '../operations/jobs.ts';
import { attempt, type Report, reportItems, showProgress } from './command.ts';

export type State = 'present' | 'stored';

/** Exports or imports one item. A file that cannot be read or written fails only that item. */
export function carry(item: string, act: () => Promise<State>): Promise<ItemProgress> {
  showProgress(item);
  return attempt(item, () =>
    act().catch((error: NodeJS.ErrnoException) => {
      throw error.code && !(error instanceof LarderError) ? new LarderError('STORAGE', error.message) : error;
    }),
  );
}

export function reportCarried(items: readonly ItemProgress[], problems: readonly Problem[], isDryRun = false): Report {
  const report = reportItems(items, problems);
  if (!isDryRun) return report;
  const planned = items.filter(({ state }) => state === 'stored').map(({ item }) => [item, 'would be stored']);
  return { ...report, rows: [...planned, ...report.rows, ['this was a dry run: nothing has changed']] };
}
