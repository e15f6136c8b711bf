import { createReadStream } from 'node:fs';
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ignoreNotFound, LarderError } from '../common/errors.ts';
import type { AdminApi, TransferState } from './admin-api.ts';
import type { ExportReader } from './export-reader.ts';

/** Sends the files of an export to a mirror. The `Transfer` of each kind knows their routes and their order. */
export class Importer {
  /** The route at which the mirror has each item, by path. `import` looks there again when it has stored everything. */
  readonly targets = new Map<string, string>();
  /** What the operator has to know about items that were imported. */
  readonly notes = new Set<string>();

  /** @param take imports one item, and notes its outcome. An error fails only this item. */
  constructor(
    readonly server: AdminApi,
    readonly reader: ExportReader,
    private readonly options: { readonly trust?: true; readonly dryRun?: true },
    readonly take: (item: string, add: () => Promise<TransferState>) => Promise<void>,
  ) {}

  get isDryRun(): boolean {
    return this.options.dryRun === true;
  }

  /** @param reason why a file cannot be verified @throws INTEGRITY without `--trust` */
  requireTrust(reason: string): void {
    if (this.options.trust) return;
    throw new LarderError('INTEGRITY', `it cannot be verified: ${reason}`, { hint: '--trust takes it as it is' });
  }

  /** Returns the entity tag of a file; undefined when it is not stored. @throws a refusal of the server */
  async findTag(target: string): Promise<string | undefined> {
    // A conditional GET instead of HEAD, because the answer to HEAD has no body that could explain a refusal.
    const answer = await this.server.send(target, { headers: { 'if-none-match': '*' } }).catch(ignoreNotFound);
    await answer?.body.dump();
    return answer?.headers['etag']?.toString();
  }

  /** Whether the mirror has a file that never changes. @throws INTEGRITY when it has other bytes there */
  async hasSame(target: string, sha256: string | undefined): Promise<boolean> {
    const tag = await this.findTag(target);
    if (tag === undefined || tag === `"${sha256}"`) return tag !== undefined;
    throw new LarderError('INTEGRITY', 'the mirror has it with other bytes', { hint: 'purge those first' });
  }

  async upload(path: string, target: string): Promise<void> {
    const file = join(this.reader.root, path);
    const headers = { 'content-length': `${(await stat(file)).size}`, 'content-type': 'application/octet-stream' };
    const { body } = await this.server.send(target, { method: 'PUT', headers, body: createReadStream(file) });
    await body.dump();
  }

  /** Returns the error for a file that this export leaves out and the mirror lacks. @param address what it belongs to */
  explainSkippedExport(path: string, address: string): LarderError {
    const at = this.reader.findEarlier(path)?.at;
    const transfer = at ? `the export of ${at}` : 'an earlier export';
    return new LarderError('NOT_FOUND', `the mirror lacks it, and it was in ${transfer}`, {
      hint: `import that one, or ${exportAgain(address)}`,
    });
  }
}

export function exportAgain(address: string): string {
  return `export ${address} without --since and import that`;
}
