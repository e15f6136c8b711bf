import type { Entry } from 'yauzl';

/** How much of a program tells which platform it is built for. */
export const HEADER_BYTES = 20;
/** The CLIs read file modes only from a zip that says it was made on Unix or macOS. */
const SYSTEMS_WITH_MODES = [3, 19];
const ELF_MACHINES: Record<number, string> = { 3: '386', 40: 'arm', 62: 'amd64', 183: 'arm64' };

/** The file of a zip that the CLIs start. `header` has its first bytes. */
export type ZippedProgram = Readonly<{ name: string; entry: Entry; header: Buffer }>;

/** Says why the CLIs could not start a program on a platform, and how to mend that; undefined if no reason is known. */
export function findProgramFault({ name, entry, header }: ZippedProgram, platform: string): string | undefined {
  const [os = '', arch = ''] = platform.split('_');
  const hasModes = SYSTEMS_WITH_MODES.includes(entry.versionMadeBy >> 8);
  const mode = hasModes ? entry.externalFileAttributes >>> 16 : 0;
  if (entry.uncompressedSize === 0) return `${name} is empty; build it again`;
  if ((mode & 0o170000) === 0o120000) return `${name} is a symbolic link; put the program itself into the zip`;
  if (os !== 'windows' && (mode & 0o100) === 0)
    return `${name} is not executable; run chmod +x on it, and make the zip again on Linux or macOS`;
  if (isForOtherPlatform(header, os, arch))
    return `${name} is built for another platform; build it with GOOS=${os} GOARCH=${arch}`;
  return undefined;
}

/** False for an unknown format, such as a script. Only ELF is checked for its processor: macOS and Windows emulate others. */
function isForOtherPlatform(header: Buffer, os: string, arch: string): boolean {
  if (header.length < HEADER_BYTES) return false;
  const magic = header.toString('latin1', 0, 4);
  if (magic === 'MZ\x90\0') return os !== 'windows';
  if (magic === '\xcf\xfa\xed\xfe') return os !== 'darwin';
  if (magic !== '\x7fELF') return false;
  const built = ELF_MACHINES[header.readUInt16LE(18)] ?? arch;
  return os === 'windows' || os === 'darwin' || !arch.startsWith(built);
}
