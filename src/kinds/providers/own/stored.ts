import type { Listing } from '../../../storage/listing.ts';
import { type StoredFile, StoredFiles } from '../../../storage/stored-files.ts';
import { recordName } from '../layout.ts';

/** The archives of own providers. The inventory leaves out those of a publication that has not finished. */
export class OwnProviderFiles extends StoredFiles {
  override async listIn(directory: string, listing: Listing): Promise<StoredFile[]> {
    const files = await super.listIn(directory, listing);
    return files.filter(({ contents }) => contents.every(({ version }) => listing.has(recordName(version))));
  }
}
