import type { Version } from '../../address/version.ts';
import type { Catalog } from '../../storage/catalog.ts';
import type { Files } from '../../storage/files.ts';
import { type Content, isInLayout } from '../../storage/layout.ts';
import { type Entry, type Listing, splitPath } from '../../storage/listing.ts';
import { type StoredFile, StoredFiles } from '../../storage/stored-files.ts';
import { hostnameIn, moduleLayout, packagePath, parseRecordName, recordName } from './layout.ts';
import { PackageIndex } from './package-index.ts';

/** What the record of a module's version says about its package. */
export interface ModuleRecord {
  readonly version: Version;
  /** The path of its package, stored or not; undefined when the record is damaged. */
  readonly path: string | undefined;
  /** Whether it also counts for addresses that differ in the case of letters. */
  readonly anyCase: boolean;
}

/** Lists the stored packages. Only records tell which versions a package belongs to, and they may be in any directory. */
export class StoredPackages extends StoredFiles {
  override readonly isSelfContained = false;
  private readonly index: PackageIndex;

  /** @param own has the bindings of own modules, if there are any */
  constructor(
    catalog: Catalog,
    files: Files,
    private readonly own?: Pick<StoredFiles, 'listBound' | 'unbind'>,
  ) {
    super(moduleLayout, catalog);
    this.index = new PackageIndex(files, (path) => catalog.readText(path));
    catalog.onEdit = (path, written) => {
      if (!written) this.index.delete(path);
      else if (isInLayout(moduleLayout, path) && parseRecordName(splitPath(path)[1]))
        this.index.set(path, written.tag, written.text);
    };
  }

  /** Returns the records in the listing of a module's directory. */
  readRecords(directory: string, listing: Listing): Promise<ModuleRecord[]> {
    const read = async (version: Version, entry: Entry): Promise<ModuleRecord> => {
      const { package: name, anyCase = false } = await this.index.get(`${directory}/${recordName(version)}`, entry);
      return { version, path: name && packagePath(hostnameIn(directory), name), anyCase };
    };
    const reading = [...listing].flatMap(([name, entry]) => {
      const version = parseRecordName(name);
      return version === undefined ? [] : [read(version, entry)];
    });
    return Promise.all(reading);
  }

  override async list(): Promise<StoredFile[]> {
    const byPackage = new Map<string, Content[]>();
    const reading = (await this.listDirectories()).map(async ([directory]) => {
      for (const { version, path = '' } of await this.readRecords(directory, await this.catalog.recall(directory))) {
        const contents = byPackage.get(path) ?? [];
        contents.push(contentOf(directory, version));
        byPackage.set(path, contents);
      }
    });
    await Promise.all(reading);
    return (await super.list()).map((file) => ({ ...file, contents: byPackage.get(file.path) ?? [] }));
  }

  /** Lists the stored package of each version of a module, so a shared package may be listed several times. */
  override async listIn(directory: string, listing: Listing): Promise<StoredFile[]> {
    const files: StoredFile[] = [];
    for (const { version, path } of await this.readRecords(directory, listing)) {
      if (path === undefined) continue;
      const [owner, name] = splitPath(path);
      const file = this.describe(owner, name, owner === directory ? listing : await this.catalog.recall(owner));
      if (file?.size) files.push({ ...file, contents: [contentOf(directory, version)] });
    }
    return files;
  }

  override async countIn(directory: string): Promise<number> {
    return Math.min((await this.listIn(directory, await this.catalog.recall(directory))).length, 1);
  }

  override async listBound(): Promise<Content[]> {
    return this.own?.listBound() ?? [];
  }

  override async unbind(versions: readonly Content[]): Promise<void> {
    await this.own?.unbind(versions);
  }

  /** Saves the index, so that the next process need not read every record. */
  close(): Promise<void> {
    return this.index.save();
  }
}

function contentOf(directory: string, version: Version): Content {
  return { kind: 'module', address: directory.slice(moduleLayout.root.length + 1), version };
}
