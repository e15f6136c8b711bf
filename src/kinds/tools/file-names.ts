/** Derives platforms and file types from the names of release files. There is no standard, only usual spellings. */
import type { Platform } from '../../address/address.ts';

/** The valid names, which also fit a file name in the store. GitHub replaces most other characters on upload. */
export const FILE_NAME = /^[a-z0-9][\w.+-]{0,159}$/i;

/** Go's name for each system or architecture, and a pattern for its spellings. The first match wins. */
type Spellings = readonly (readonly [name: string, form: RegExp])[];

const SYSTEMS: Spellings = [
  ['android', word('android')],
  ['linux', word('linux')],
  ['darwin', word('darwin|macos|mac|osx')],
  ['freebsd', word('freebsd')],
  ['openbsd', word('openbsd')],
  ['netbsd', word('netbsd')],
  ['solaris', word('solaris')],
  ['windows', word('windows|win|win32|win64')],
];
const ARCHITECTURES: Spellings = [
  ['arm64', word('arm64|aarch64|armv8')],
  ['ppc64le', word('ppc64le|powerpc64le')],
  ['s390x', word('s390x')],
  ['riscv64', word('riscv64|riscv64gc')],
  ['amd64', word('amd64|x86[_-]64|x64|64-?bit|win64')],
  ['386', word('386|i[36]86|x86|32-?bit')],
  ['arm', word('arm|arm32|armv[5-7]l?|armhf|armel')],
];
const UNIVERSAL = word('all|universal');
const MUSL = word('musl');

const CHECKSUM_FILE = /(?:^|[._-])(?:sha256(?:sums?)?|shasums(?:256)?|checksums?)(?:\.txt)?$/i;
const ZIP = /\.zip$/i;
const ARCHIVES = [/\.(?:tar\.gz|tgz)$/i, ZIP, /\.tar\.(?:xz|bz2)$/i];

/** Returns undefined for a file that names no system or no architecture. */
export function platformOf(name: string): Platform | undefined {
  const [system, architecture] = [findIn(SYSTEMS, name), findIn(ARCHITECTURES, name)];
  return system && architecture ? `${system}_${architecture}` : undefined;
}

export function isChecksumFile(name: string): boolean {
  return CHECKSUM_FILE.test(name);
}

/**
 * Returns the files from which a tool is installed on a platform: the bare program and one archive, in this order, as far
 * as the release has them. Version managers differ in which they take, and on Windows also between a zip and a tar file.
 * @param tool the name of the repository, to tell its program from others in the same release
 */
export function selectPrograms(tool: string, names: readonly string[], platform: Platform): string[] {
  const exact = names.filter((name) => platformOf(name) === platform);
  const isUniversal = (name: string): boolean =>
    platform.startsWith('darwin_') && findIn(SYSTEMS, name) === 'darwin' && UNIVERSAL.test(name) && !platformOf(name);
  const rank = (name: string): number =>
    (name.toLowerCase().startsWith(tool) ? 0 : 1_000) + name.length - (MUSL.test(name) ? 2 : 0);
  const candidates = (exact.length > 0 ? exact : names.filter(isUniversal)).sort((a, b) => rank(a) - rank(b));
  const findArchive = (formats: readonly RegExp[]): string | undefined =>
    formats.flatMap((format) => candidates.filter((name) => format.test(name)))[0];
  const zip = platform.startsWith('windows_') ? findArchive([ZIP]) : undefined;
  return [...new Set([candidates.find(isBareProgram), zip, findArchive(ARCHIVES)])].filter(
    (name) => name !== undefined,
  );
}

/** A name such as `sops-v3.9.0.linux.amd64` ends in its platform or its version, not in a file type. */
function isBareProgram(name: string): boolean {
  const [, ending] = /\.([a-z][a-z0-9]*|7z)$/i.exec(name) ?? [];
  if (isChecksumFile(name)) return false;
  if (ending === undefined || ending.toLowerCase() === 'exe') return true;
  return findIn([...SYSTEMS, ...ARCHITECTURES], ending) !== undefined;
}

function findIn(spellings: Spellings, name: string): string | undefined {
  return spellings.find(([, form]) => form.test(name))?.[0];
}

function word(source: string): RegExp {
  return new RegExp(`(?<![a-z0-9])(?:${source})(?![a-z0-9])`, 'i');
}
