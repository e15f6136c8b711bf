/** Releases of own providers, as a pipeline has them before `larder publish`. */
import { hash } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from './resources.ts';
import { zip } from './zip.ts';

interface Options {
  readonly version?: string;
  readonly platforms?: readonly string[];
  /** Of the program. */
  readonly content?: string | Buffer;
  readonly hasChecksums?: boolean;
}

/** Writes the zips of a release into a new directory. Returns it, with the bytes of each zip by its name. */
export function writeRelease(type: string, options: Options = {}) {
  const { version = '1.0.0', platforms = ['linux_amd64'], content = 'first', hasChecksums = false } = options;
  const directory = temporaryDirectory();
  const prefix = `terraform-provider-${type}_${version}`;
  const zips = Object.fromEntries(
    platforms.map((platform) => [
      `${prefix}_${platform}.zip`,
      zip({ [`terraform-provider-${type}_v${version}`]: content, 'README.md': platform }),
    ]),
  );
  for (const [name, bytes] of Object.entries(zips)) writeFileSync(join(directory, name), bytes);
  const checksums = join(directory, `${prefix}_SHA256SUMS`);
  const lines = Object.entries(zips).map(([name, bytes]) => `${hash('sha256', bytes)}  ${name}\n`);
  if (hasChecksums) writeFileSync(checksums, lines.join(''));
  return { directory, zips, checksums };
}
