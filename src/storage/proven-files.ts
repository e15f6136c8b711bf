import { LarderError } from '../common/errors.ts';
import type { FileInfo, Files, OpenFile } from './files.ts';

/**
 * Checks the store's ID before each write, and before reporting that a file is missing. If the data volume is
 * unmounted, Larder therefore does not write to the empty mount point, and does not treat your files as deleted. It
 * reports that the store is unreachable instead.
 */
export class ProvenFiles implements Files {
  readonly openLocal?: NonNullable<Files['openLocal']>;
  readonly link?: NonNullable<Files['link']>;
  readonly readTagged?: NonNullable<Files['readTagged']>;
  readonly listTags?: NonNullable<Files['listTags']>;

  /** @param prove throws if `files` is not the expected store */
  constructor(
    private readonly files: Files,
    private readonly prove: () => unknown,
  ) {
    if (files.openLocal) this.openLocal = files.openLocal.bind(files);
    if (files.link) this.link = files.link.bind(files);
    if (files.listTags) this.listTags = files.listTags.bind(files);
    const readTagged = files.readTagged?.bind(files);
    if (readTagged) this.readTagged = (path, known) => this.read(readTagged(path, known));
  }

  size(path: string): Promise<number | undefined> {
    return this.read(this.files.size(path));
  }

  open(path: string, sha256?: string): Promise<OpenFile | undefined> {
    return this.read(this.files.open(path, sha256));
  }

  readText(path: string): Promise<string | undefined> {
    return this.read(this.files.readText(path));
  }

  async list(directory: string): Promise<string[]> {
    const names = await this.files.list(directory);
    if (names.length === 0) await this.requireStore();
    return names;
  }

  async *walk(directory: string): AsyncGenerator<FileInfo, void> {
    let isEmpty = true;
    for await (const file of this.files.walk(directory)) {
      isEmpty = false;
      yield file;
    }
    if (isEmpty) await this.requireStore();
  }

  async writeText(path: string, text: string): Promise<void> {
    await this.requireStore();
    await this.files.writeText(path, text);
  }

  async createText(path: string, text: string): Promise<string> {
    await this.requireStore();
    return this.files.createText(path, text);
  }

  async add(localFile: string, path: string): Promise<void> {
    await this.requireStore();
    await this.files.add(localFile, path);
  }

  async move(path: string, newPath: string): Promise<void> {
    await this.requireStore();
    await this.files.move(path, newPath);
  }

  async remove(path: string): Promise<void> {
    await this.requireStore();
    await this.files.remove(path);
  }

  /** @throws STORAGE, without the hint for operators, because clients see this error */
  async requireStore(): Promise<void> {
    try {
      await this.prove();
    } catch (cause) {
      throw new LarderError('STORAGE', `the store is unreachable: ${(cause as Error).message}`, { cause });
    }
  }

  private async read<T>(reading: Promise<T | undefined>): Promise<T | undefined> {
    const found = await reading;
    if (found === undefined) await this.requireStore();
    return found;
  }
}
