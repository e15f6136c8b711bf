import type { Module } from '../../address/address.ts';
import type { Version } from '../../address/version.ts';
import { explain, hasCode, LarderError } from '../../common/errors.ts';
import { parseDisposable } from '../../common/json.ts';
import { remember } from '../../common/remember.ts';
import type { OwnNamespaces } from '../../policy/rules/own-namespaces.ts';
import type { Catalog } from '../../storage/catalog.ts';
import type { Files } from '../../storage/files.ts';
import { type Content, isInLayout } from '../../storage/layout.ts';
import { type Entry, type Listing, splitPath } from '../../storage/listing.ts';
import { type StoredFile, StoredFiles } from '../../storage/stored-files.ts';
import { packageRecordSchema } from './format-1.ts';
import {
  hostnameIn,
  moduleLayout,
  packageBeside,
  packagePath,
  parseModulePath,
  parseRecordName,
  recordName,
} from './layout.ts';
import { PackageIndex } from './package-index.ts';
import { type ModuleRelease, moduleReleaseSchema } from './record.ts';

/** What the record of a module's version says about its package. */
export interface ModuleRecord {
  readonly content: Content;
  /** The path of its package, stored or not. For a damaged record it is the package beside it, which a purge then removes. */
  readonly path: string;
  readonly isDamaged: boolean;
  /** Whether it also counts for addresses that differ in the case of letters. */
  readonly anyCase: boolean;
}

/** Lists the stored packages. Only records tell which versions a package belongs to, and they may be in any directory. */
export class StoredPackages extends StoredFiles {
  override readonly isSelfContained = false;
  private readonly index: PackageIndex;

  /** @param binders list and end the bindings of own modules, for `purge --rebind` */
  constructor(
    catalog: Catalog,
    files: Files,
    private readonly binders: readonly Pick<StoredFiles, 'listBound' | 'unbind'>[] = [],
  ) {
    super(moduleLayout, catalog);
    this.index = new PackageIndex(files, (path) => catalog.readText(path));
    catalog.on('edit', (path, written) => {
      if (!written) this.index.delete(path);
      else if (isInLayout(moduleLayout, path) && parseRecordName(splitPath(path)[1]))
        this.index.set(path, written.tag, written.text);
    });
  }

  /** Returns undefined when a version has no record. @throws INTEGRITY when it is damaged; STORAGE */
  async readRecord(path: string): Promise<ModuleRelease | undefined> {
    const text = await this.catalog.readText(path);
    const release = parseDisposable(moduleReleaseSchema, text);
    // The upgrade leaves a record of 0.1 as it is when it cannot verify the package.
    if (release || text === undefined || parseDisposable(packageRecordSchema, text)) return release;
    const { module, last: version } = parseModulePath(path);
    const hint = `restore it, or run larder purge '${module} ${version}' to fetch or import the version again`;
    throw new LarderError('INTEGRITY', `${path} is damaged`, { hint });
  }

  /** Returns the records in the listing of a module's directory. */
  readRecords(directory: string, listing: Listing): Promise<ModuleRecord[]> {
    const address = directory.slice(moduleLayout.root.length + 1);
    const read = async (version: Version, entry: Entry): Promise<ModuleRecord> => {
      const record = `${directory}/${recordName(version)}`;
      const { package: name, anyCase = false } = await this.index.get(record, entry);
      const path = name ? packagePath(hostnameIn(directory), name) : packageBeside(record);
      return { content: { kind: 'module', address, version }, path, isDamaged: !name, anyCase };
    };
    const reading = [...listing].flatMap(([name, entry]) => {
      const version = parseRecordName(name);
      return version === undefined ? [] : [read(version, entry)];
    });
    return Promise.all(reading);
  }

  override async list(): Promise<StoredFile[]> {
    const byPackage = new Map<string, Content[]>();
    for (const { content, path } of await this.readAllRecords()) remember(byPackage, path, () => []).push(content);
    return (await super.list()).map((file) => ({ ...file, contents: byPackage.get(file.path) ?? [] }));
  }

  /** Lists the stored package of each version of a module, so a shared package may be listed several times. */
  override async listIn(directory: string, listing: Listing): Promise<StoredFile[]> {
    const files: StoredFile[] = [];
    for (const { content, path } of await this.readRecords(directory, listing)) {
      const [owner, name] = splitPath(path);
      const file = this.describe(owner, name, owner === directory ? listing : await this.catalog.recall(owner));
      if (file?.size) files.push({ ...file, contents: [content] });
    }
    return files;
  }

  /** Lists the versions of a module whose packages are stored. */
  async listVersionsOf(module: Module): Promise<Content[]> {
    const directory = moduleLayout.directoryOf(`${module}`);
    return (await this.listIn(directory, await this.catalog.recall(directory))).flatMap(({ contents }) => contents);
  }

  /** Lists the versions whose records name no package. */
  async listDamaged(): Promise<Content[]> {
    return (await this.readAllRecords()).filter(({ isDamaged }) => isDamaged).map(({ content }) => content);
  }

  /**
   * Returns one warning for each earlier name of an own namespace that packages are still stored under. Returns none while
   * the store fails, which `status` reports by itself.
   */
  async describeStranded(namespaces: OwnNamespaces): Promise<string[]> {
    const warnings = new Set<string>();
    try {
      for (const [directory] of await this.listDirectories()) {
        const [, hostname = '', namespace = ''] = directory.split('/');
        const error = namespaces.explainEarlierName({ hostname, namespace });
        if (error && (await this.countIn(directory)) > 0) warnings.add(explain(error));
      }
    } catch (error) {
      if (!hasCode(error, 'STORAGE')) throw error;
    }
    return [...warnings].sort();
  }

  override async countIn(directory: string): Promise<number> {
    return Math.min((await this.listIn(directory, await this.catalog.recall(directory))).length, 1);
  }

  override async listBound(): Promise<Content[]> {
    return (await Promise.all(this.binders.map((binder) => binder.listBound()))).flat();
  }

  override async unbind(versions: readonly Content[]): Promise<void> {
    for (const binder of this.binders) await binder.unbind(versions);
  }

  /** Saves the index, so that the next process need not read every record. */
  close(): Promise<void> {
    return this.index.save();
  }

  private async readAllRecords(): Promise<ModuleRecord[]> {
    const reading = (await this.listDirectories()).map(async ([directory]) =>
      this.readRecords(directory, await this.catalog.recall(directory)),
    );
    return (await Promise.all(reading)).flat();
  }
}
