import { posix } from 'node:path';
import type { OpenFile } from '../../../storage/files.ts';
import { kindOf } from '../../../terraform/file-kinds.ts';
import type { Directory } from '../../../terraform/file-tree.ts';
import type { ConfigFile } from '../../../terraform/input.ts';
import { isReadme, type Readme, receiveReadme } from './readme.ts';
import { scanPackage } from './scan-package.ts';

const MAX_FILES = 500;
const MAX_BYTES = 8 * 2 ** 20;

/** One directory of a module, and the other directories that have a page. */
interface PackageDirectory {
  /** Its configuration files, by name. One that is past the limit of bytes has an `error` in place of its text. */
  readonly files: Directory;
  /** How many more configuration files it has than can be read. */
  readonly skipped: number;
  readonly readme: Readme | undefined;
  /** The directories in `modules/` that have configuration files, such as `modules/endpoints`. */
  readonly submodules: string[];
  readonly examples: string[];
}

/** @param directory relative to the module's own, for which it is empty @throws STORAGE */
export async function readDirectory(file: OpenFile, subdir: string, directory: string): Promise<PackageDirectory> {
  const files = new Map<string, ConfigFile>();
  const directories = new Set<string>();
  let readme: Readme | undefined;
  let bytes = 0;
  let skipped = 0;
  const keepReadme = (found: Readme): void => {
    readme ??= found;
  };
  await scanPackage(file, subdir, {
    visit: (path, size) => {
      const { dir, base: name } = posix.parse(path);
      const isConfiguration = kindOf(name) === 'module';
      if (isConfiguration && /^(?:modules|examples)\/[^/]+$/.test(dir)) directories.add(dir);
      if (dir !== directory) return;
      if (isReadme(name) && !readme) return receiveReadme(size, keepReadme);
      if (!isConfiguration) return;
      if (files.size >= MAX_FILES) {
        skipped += 1;
      } else if (bytes + size > MAX_BYTES) {
        files.set(name, { path, text: '', error: 'the files of this directory are over the limit of 8 MiB' });
      } else {
        bytes += size;
        return (content) => files.set(name, { path, text: content.toString() });
      }
    },
  });
  const below = (parent: string): string[] => [...directories].filter((path) => path.startsWith(parent)).sort();
  return { files, skipped, readme, submodules: below('modules/'), examples: below('examples/') };
}
