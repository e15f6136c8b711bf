/** Reads and checks the files of a release, as GoReleaser writes them, before `larder publish` sends them. */
import { readdir, readFile, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { canonicalVersion } from '../../../address/version.ts';
import { MAX_ARTIFACT_BYTES } from '../../../cache/receive.ts';
import { explain, LarderError, ProblemList } from '../../../common/errors.ts';
import { decodeText } from '../../../common/text.ts';
import { hashFile } from '../../../storage/files.ts';
import { digestsIn } from '../registry-client.ts';
import { checkZip } from './check-zip.ts';
import { describeMissingZips } from './missing-zips.ts';
import type { Publication } from './publication.ts';

const ZIP_NAME = /^terraform-provider-(.+?)_(v?\d[^_]*)_([a-z0-9]+_[a-z0-9]+)\.zip$/;
const ZIP_FORM = 'terraform-provider-NAME_VERSION_OS_ARCH.zip';
/** What GoReleaser writes beside a release. The manifest is only for the public registries. */
const METADATA =
  /^(?:artifacts\.json|metadata\.json|config\.yaml|CHANGELOG\.md|digests\.txt|.+_manifest\.json|.+_checksums\.txt)$/;
/** The directory in which GoReleaser builds the program for one platform. */
const BUILD_DIRECTORY = /_(?:linux|darwin|windows|\w+bsd|solaris)_\w/;

export interface LocalPublication {
  readonly publication: Publication;
  /** The paths of its archives, in their order. */
  readonly files: readonly string[];
  /** The paths that are not published. */
  readonly leftOut: readonly string[];
  /** Why the CLIs could not install or start it, with the remedies. */
  readonly faults: readonly string[];
}

/**
 * @param given directories and files
 * @param keyFile the publisher's public key; without it, the release gets a new signature
 * @throws INVALID_REQUEST
 */
export async function readPublication(namespace: string, given: string[], keyFile?: string): Promise<LocalPublication> {
  const paths = [...new Set((await Promise.all(given.map(listFiles))).flat())].sort();
  const zips = paths.flatMap((path) => parseZipName(path) ?? []);
  const [first] = zips;
  if (!first) {
    const misnamed = paths.find((path) => path.endsWith('.zip'));
    const hint = misnamed
      ? `rename ${misnamed}, with a platform such as linux_amd64`
      : 'the CLIs install only zips; for GoReleaser, set formats: [zip] in archives';
    throw new LarderError('INVALID_REQUEST', `${given.join(', ')} has no file named like ${ZIP_FORM}`, { hint });
  }
  const { type, version } = first;
  const releases = new Set(zips.map((zip) => `${zip.type} ${zip.version}`));
  if (releases.size > 1) {
    const hint = 'publish one at a time: name its zips, or remove the others';
    throw new LarderError('INVALID_REQUEST', `the zips are of several releases: ${[...releases].join(', ')}`, { hint });
  }

  const [sumsFile, ...otherSums] = paths.filter((path) => /SHA256SUMS$/.test(path));
  const sums = sumsFile && decodeText(await readFile(sumsFile));
  const digests = sumsFile ? new Map([...digestsIn(`${sums}`)].map(([name, sum]) => [basename(name), sum])) : undefined;
  const problems = otherSums.map((path) => `${path}: ${sumsFile} is there too; keep only that of this release`);
  for (const name of digests?.keys() ?? [])
    if (parseZipName(name) && !zips.some(({ filename }) => filename === name))
      problems.push(`${name}: ${sumsFile} lists it, but it is missing; a platform cannot be added later`);
  const platforms = zips.map(({ platform }) => platform);
  const faults = describeMissingZips(paths, first, platforms);
  const archives: Publication['archives'] = [];
  for (const { path, filename, platform } of zips) {
    try {
      const { size } = await stat(path);
      if (size > MAX_ARTIFACT_BYTES) throw new Error(`it is over the limit of ${MAX_ARTIFACT_BYTES / 2 ** 30} GiB`);
      for (const fault of await checkZip(path, type, platform)) faults.push(`${path}: ${fault}`);
      const [sha256, listed] = [await hashFile(path), digests?.get(filename)];
      if (digests && listed !== sha256)
        throw new Error(`its SHA-256 is ${sha256}, but ${sumsFile} ${listed ? `gives ${listed}` : 'does not list it'}`);
      if (keyFile && sums && !sums.includes(` ${filename}`))
        throw new Error(`the CLIs cannot read its line in ${sumsFile}; write its name without * or a directory`);
      archives.push({ platform, filename, sha256, size });
    } catch (error) {
      problems.push(`${path}: ${explain(error)}`);
    }
  }
  if (keyFile && !paths.includes(`${sumsFile}.sig`))
    problems.push(`--key needs ${sumsFile ?? 'SHA256SUMS'} and its signature, which has the same name with .sig`);
  if (problems.length > 0) throw new ProblemList(`${type} ${version} cannot be published:`, [...problems, ...faults]);

  // Unless the publisher has signed it, SHA256SUMS is written again in the only form that the CLIs read.
  const lines = [...(digests ?? archives.map(({ filename, sha256 }) => [filename, sha256]))];
  const shasums = (keyFile && sums) || lines.map(([name, sha256]) => `${sha256}  ${name}\n`).join('');
  const signed = keyFile ? await readSignature(`${sumsFile}.sig`, keyFile) : await signWithNewKey(shasums);
  const files = zips.map(({ path }) => path);
  const taken = [...files, sumsFile, ...(keyFile ? [`${sumsFile}.sig`, keyFile] : [])];
  const leftOut = paths.filter((path) => !taken.includes(path) && !METADATA.test(basename(path)));
  return { publication: { namespace, type, version, archives, shasums, ...signed }, files, leftOut, faults };
}

async function listFiles(path: string): Promise<string[]> {
  if (!(await stat(path)).isDirectory()) return [join(path)];
  const entries = await readdir(path, { withFileTypes: true });
  return entries
    .filter((entry) => !(entry.isDirectory() && BUILD_DIRECTORY.test(entry.name)))
    .map(({ name }) => join(path, name));
}

function parseZipName(path: string): Record<'path' | 'filename' | 'type' | 'version' | 'platform', string> | undefined {
  const [filename = '', type = '', written = '', platform = ''] = ZIP_NAME.exec(basename(path)) ?? [];
  const version = canonicalVersion(written);
  return version ? { path, filename, type: type.toLowerCase(), version, platform } : undefined;
}

/** Reads the publisher's signature and key. Refuses a private key, which the mirror would hand to every client. */
async function readSignature(file: string, keyFile: string): Promise<Pick<Publication, 'signature' | 'key'>> {
  const key = decodeText(await readFile(keyFile));
  if (key.includes('BEGIN PGP PUBLIC KEY') && !key.includes('PRIVATE KEY'))
    return { signature: await readFile(file, 'base64'), key };
  const hint = 'write it with gpg --armor --export';
  throw new LarderError('INVALID_REQUEST', `${keyFile} must hold only a public key in ASCII armor`, { hint });
}

/** The CLIs refuse an unsigned release, but accept any key that the mirror names. So the private half is not kept. */
async function signWithNewKey(shasums: string): Promise<Pick<Publication, 'signature' | 'key'>> {
  const { createMessage, generateKey, sign } = await import('openpgp');
  const date = new Date(Date.now() - 86_400_000); // a machine whose clock is behind would refuse a signature of now
  // RSA, because older releases of Terraform read no other keys.
  const kindOfKey = { type: 'rsa' as const, rsaBits: 2048, userIDs: [{ name: 'larder publish' }], subkeys: [] };
  const { privateKey } = await generateKey({ ...kindOfKey, date, format: 'object' });
  const message = await createMessage({ binary: Buffer.from(shasums) });
  const signature = await sign({ message, signingKeys: privateKey, detached: true, date, format: 'binary' });
  return { signature: Buffer.from(signature as Uint8Array).toString('base64'), key: privateKey.toPublic().armor() };
}
