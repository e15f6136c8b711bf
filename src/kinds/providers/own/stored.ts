import { ifValid } from '../../../address/address.ts';
import { archiveName, parseProgram } from '../../../address/archive.ts';
import { parseDisposable } from '../../../common/json.ts';
import type { ProviderNamespaces } from '../../../policy/rules/provider-namespaces.ts';
import type { Catalog } from '../../../storage/catalog.ts';
import type { Listing } from '../../../storage/listing.ts';
import { type LostFile, type StoredFile, StoredFiles } from '../../../storage/stored-files.ts';
import { archivePath, ownProviderLayout, recordName } from '../layout.ts';
import { RESTORE_HINT } from './published-provider.ts';
import { listStoredPlatforms, ownRecordSchema } from './stored-platforms.ts';

/** The archives of own providers. The inventory leaves out those of a publication that has not finished. */
export class OwnProviderFiles extends StoredFiles {
  constructor(
    catalog: Catalog,
    private readonly namespaces: ProviderNamespaces,
  ) {
    super(ownProviderLayout, catalog);
  }

  override async listLost(): Promise<LostFile[]> {
    const lost: LostFile[] = [];
    const records = await this.listRecords();
    if (records.length > 0) this.catalog.expire(); // no replica announces a loss
    for (const { kind, address, version, path } of records) {
      const program = ifValid(() => parseProgram(address));
      if (!program || !this.namespaces.isPublishedHere(address)) continue;
      const listing = await this.catalog.list(this.layout.directoryOf(address));
      const record = parseDisposable(ownRecordSchema, await this.catalog.readText(path));
      for (const build of record ? listStoredPlatforms(program, version, record, listing) : []) {
        const archive = { program, version, build };
        if (listing.get(archiveName(archive))?.size) continue;
        lost.push({
          kind,
          address,
          version,
          platform: build,
          path: archivePath(archive, this.layout),
          hint: RESTORE_HINT,
        });
      }
    }
    return lost;
  }

  override async listIn(directory: string, listing: Listing): Promise<StoredFile[]> {
    const files = await super.listIn(directory, listing);
    return files.filter(({ contents }) => contents.every(({ version }) => listing.has(recordName(version))));
  }
}
