import { hash } from 'node:crypto';
import { join, resolve } from 'node:path';
import { homeOf } from '../common/environment.ts';
import type { Logger } from '../common/logger.ts';
import type { Config } from '../settings/schema.ts';
import { DiskFiles } from './files.ts';

/**
 * A file outside the store that records the store's ID. Without it, Larder could not tell at startup whether an empty
 * directory is a new store or a volume that failed to mount.
 */
export class Witness {
  private readonly files: DiskFiles;
  private writing: Promise<void> | undefined;

  /** @param name the file's name in messages. Clients may see them, so it must not contain a local path */
  constructor(
    directory: string,
    private readonly file: string,
    readonly name: string,
    private readonly logger: Pick<Logger, 'info'>,
  ) {
    this.files = new DiskFiles(directory, directory);
  }

  /**
   * Returns the recorded ID, or undefined if the file is missing or unreadable, as for a service without a home
   * directory.
   */
  async read(): Promise<string | undefined> {
    return (await this.files.readText(this.file).catch(() => undefined))?.trim();
  }

  /** Records the ID, at most once per process. Never rejects. */
  write(id: string): Promise<void> {
    const write = async (): Promise<void> => {
      if ((await this.read()) !== id) await this.files.writeText(this.file, id);
    };
    this.writing ??= write().catch((error) => {
      const message = `${this.name} cannot be written, so the next start would take an empty store for a new one`;
      this.logger.info(message, { error });
    });
    return this.writing;
  }
}

/**
 * Returns the store's witness. For a bucket it is in the data directory; for a data directory it is in the user's home.
 */
export function witnessOf(
  { data, s3 }: Pick<Config, 'data' | 's3'>,
  variables: NodeJS.ProcessEnv,
  logger: Logger,
): Witness | undefined {
  const place = s3.bucket ? `${s3.endpoint} ${s3.bucket} ${s3.prefix}` : resolve(data);
  const file = hash('sha256', place).slice(0, 16);
  if (s3.bucket) return new Witness(join(data, 'stores'), file, `stores/${file} in the data directory`, logger);
  const stateHome = variables['XDG_STATE_HOME'];
  if (stateHome)
    return new Witness(join(stateHome, 'larder/stores'), file, `$XDG_STATE_HOME/larder/stores/${file}`, logger);
  try {
    const directory = '.local/state/larder/stores';
    return new Witness(join(homeOf(variables), directory), file, `~/${directory}/${file}`, logger);
  } catch {
    return undefined; // the user has no home directory
  }
}
