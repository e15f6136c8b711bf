import { explain } from '../../common/errors.ts';
import type { ItemProgress } from '../../jobs/jobs.ts';
import type { Problem } from '../../terraform/input.ts';
import type { TransferState } from '../../transfer/admin-api.ts';
import { ITEM_WORDS, type Report, reportItems } from '../command.ts';
import { showProgress } from '../output/print.ts';

/** Exports or imports one item. A refusal of the server, or a file that cannot be read or written, fails only this item. */
export async function carry(item: string, act: () => Promise<TransferState>): Promise<ItemProgress> {
  showProgress(item);
  try {
    return { item, state: await act() };
  } catch (error) {
    if (!(error as { code?: string }).code) throw error;
    return { item, state: 'failed', reason: explain(error) };
  }
}

export function reportCarried(
  command: 'export' | 'import',
  items: readonly ItemProgress[],
  problems: readonly Problem[],
  isDryRun = false,
): Report {
  if (!isDryRun) return reportItems(items, ITEM_WORDS[command], problems);
  const words = { ...ITEM_WORDS[command], stored: `would be ${ITEM_WORDS[command].stored}` };
  const report = reportItems(items, words, problems);
  const planned = items.filter(({ state }) => state === 'stored').map(({ item }) => [item, words.stored]);
  return { ...report, rows: [...planned, ...report.rows, ['this was a dry run: nothing has changed']] };
}
