import { crc32 } from 'node:zlib';
import { explain } from '../../../common/errors.ts';
import { readZip } from '../../../upstream/archives/zip.ts';
import { createZipLimits } from '../hash-zip.ts';

/**
 * Reads all of a provider's zip, as `init` does. Returns the file mode of its program.
 * @throws an error whose message says what is wrong with the zip
 */
export async function checkZip(file: string, type: string): Promise<number> {
  const program = `terraform-provider-${type}`;
  let mode: number | undefined;
  try {
    for await (const { entry, open } of readZip(file, createZipLimits())) {
      const name = entry.fileNameRaw.toString().replace(/^\.\//, '');
      if (name.split(/[/\\]/).includes('..')) throw new Error(`${name} leads out of its directory`);
      let crc = 0;
      for await (const chunk of await open()) crc = crc32(chunk, crc);
      if (crc !== entry.crc32) throw new Error(`${name} does not match its CRC`);
      // The CLIs look at the top only, and accept a version or an extension after the name.
      const isProgram = name.startsWith(program) && /^(?:[_.][^/]*)?$/.test(name.slice(program.length));
      if (isProgram && entry.uncompressedSize > 0) mode ??= entry.externalFileAttributes >>> 16;
    }
  } catch (cause) {
    throw new Error(`it cannot be unpacked: ${explain(cause)}; build or copy it again`, { cause });
  }
  if (mode === undefined) throw new Error(`it has no program ${program} at its top; add it without a directory`);
  return mode;
}
