import { posix } from 'node:path';
import { crc32 } from 'node:zlib';
import { explain } from '../../../common/errors.ts';
import { readZip } from '../../../upstream/archives/zip.ts';
import { createZipLimits } from '../hash-zip.ts';
import { findProgramFault, HEADER_BYTES, type ZippedProgram } from './check-program.ts';

/**
 * Reads all of a provider's zip, as `init` does. Returns why the CLIs could unpack it but not use it, with the remedies.
 * @throws an error whose message says what is wrong, if the zip cannot be unpacked or has no program
 */
export async function checkZip(file: string, type: string, platform: string): Promise<string[]> {
  const prefix = `terraform-provider-${type}`;
  const names: string[] = [];
  const programs: ZippedProgram[] = [];
  try {
    for await (const { entry, open } of readZip(file, createZipLimits())) {
      const written = entry.fileNameRaw.toString();
      if (written.split(/[/\\]/).includes('..')) throw new Error(`${written} leads out of its directory`);
      let crc = 0;
      let header: Buffer | undefined;
      for await (const chunk of await open()) {
        header ??= Buffer.from(chunk.subarray(0, HEADER_BYTES));
        crc = crc32(chunk, crc);
      }
      if (crc !== entry.crc32) throw new Error(`${written} does not match its CRC`);
      names.push(written);
      // The CLIs look at the top only, and accept a version or an extension after the name.
      const name = unpackedName(written);
      const isProgram = name.startsWith(prefix) && /^(?:[_.][^/]*)?$/.test(name.slice(prefix.length));
      if (isProgram) programs.push({ name, entry, header: header ?? Buffer.alloc(0) });
    }
  } catch (cause) {
    throw new Error(`it cannot be unpacked: ${explain(cause)}; build or copy it again`, { cause });
  }
  const [started, other] = programs.sort((a, b) => (a.name < b.name ? -1 : 1));
  if (!started) throw new Error(`it has no program ${prefix} at its top; add it without a directory`);
  let ofProgram = findProgramFault(started, platform);
  if (ofProgram && other && !findProgramFault(other, platform))
    ofProgram = `the CLIs would start ${started.name} instead of ${other.name}; rename it or leave it out`;
  return [ofProgram, findNameFault(names)].filter((fault) => fault !== undefined);
}

/** A lock file has the hash of the unpacked files. The next `init` compares it with the hash of the zip's entries. */
function findNameFault(names: readonly string[]): string | undefined {
  const seen = new Set<string>();
  for (const name of names) {
    if (name.endsWith('/')) return `its entry for the directory ${name} breaks lock files; make a new zip with zip -D`;
    if (name !== unpackedName(name))
      return `its entry ${name} breaks lock files; add the file as ${unpackedName(name)}`;
    if (seen.has(name)) return `it has ${name} twice, which breaks lock files; make a new zip`;
    seen.add(name);
  }
  return undefined;
}

function unpackedName(name: string): string {
  return posix.join('/', name).slice(1);
}
