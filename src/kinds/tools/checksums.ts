import { hash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { LRUCache } from 'lru-cache';
import type { ToolChecks } from '../../address/tool.ts';
import { wildcardSource } from '../../address/wildcards.ts';
import { explain, LarderError } from '../../common/errors.ts';
import { upTo } from '../../common/remember.ts';
import { decodeText } from '../../common/text.ts';
import { type Signer, verifySignature } from '../../upstream/registry/signature.ts';
import { isChecksumFile } from './file-names.ts';
import type { Release, ReleaseFile } from './release.ts';

/** The ways to verify a file, the strongest first: signed checksums, checksums, GitHub's digest, or nothing. */
export const PROOFS = ['signature', 'checksums', 'digest', 'none'] as const;
export type Proof = (typeof PROOFS)[number];

/** The size limit for a checksum file or a signature. A larger one is treated as an ordinary file. */
const MAX_DOCUMENT_BYTES = 256 * 1024;
const MAX_DOCUMENTS = 64;
/** A `.sig` file may be a cosign signature instead, so every ending is tried. */
const OPENPGP_ENDINGS = ['.gpgsig', '.sig', '.asc', '.gpg'];
const ARMORED_KEY = /-----BEGIN PGP PUBLIC KEY BLOCK-----.*?-----END PGP PUBLIC KEY BLOCK-----/gs;
const KEY_HINT = 'key in tools.releases has to name a file of `gpg --armor --export`';

/** Caches verified signatures, which each download needs. The key is a hash of the keys, checksums and signature. */
const signers = new LRUCache<string, Signer>(upTo(1_000));

/** The checksum files of a release, verified as the settings demand. */
export class Checksums {
  /** @param lists for each checksum file, the SHA-256 of the files that it lists, by name */
  private constructor(
    private readonly subject: string,
    private readonly checks: ToolChecks,
    private readonly lists: ReadonlyMap<string, ReadonlyMap<string, string>>,
    readonly signer: Signer | undefined,
    /** The checksum files that were skipped because they are too large or too many. */
    private readonly unread: readonly string[],
  ) {}

  /**
   * With a key, reads only the checksum files that it has signed.
   * @param subject the address and the version, for errors
   * @throws INTEGRITY when the release lacks the checksums or the signature that the settings demand
   */
  static async read(subject: string, { files }: Release, checks: ToolChecks): Promise<Checksums> {
    const all = files.filter(({ name, content }) => content !== undefined && isWanted(name, checks));
    const unread = files.filter((file) => !all.includes(file) && isWanted(file.name, checks)).map(({ name }) => name);
    if (all.length === 0 && (checks.key || checks.checksums)) {
      if (unread.length > 0)
        throw new LarderError('INTEGRITY', `${subject} cannot be verified: ${pastLimit(unread[0])}`);
      const hint =
        'see key and checksums of its entry in tools.releases, which can be limited to some versions; after a change of checksums, purge this version';
      throw new LarderError('INTEGRITY', `${subject} has no ${checks.checksums ?? 'checksum file'}`, { hint });
    }
    const { signed = all, signer } = checks.key ? await selectSigned(subject, all, files, checks.key) : {};
    // Reversed, so that the first line for a file name wins.
    const lists = new Map(signed.map((list) => [list.name, new Map(parseChecksums(list).reverse())]));
    return new Checksums(subject, checks, lists, signer, unread);
  }

  find(name: string): string | undefined {
    return [...this.lists.values()].find((digests) => digests.has(name))?.get(name);
  }

  /** Finds a checksum file that lists a file with another SHA-256. */
  findOther(name: string, expected: string): { list: string; sha256: string } | undefined {
    for (const [list, digests] of this.lists) {
      const sha256 = digests.get(name);
      if (sha256 && sha256 !== expected) return { list, sha256 };
    }
  }

  /** @param sha256 what the mirror expects of the file, if it knows */
  proofOf(file: ReleaseFile, sha256: string | undefined): Proof {
    const listed = this.find(file.name);
    if (listed !== undefined && listed === (sha256 ?? listed)) return this.signer ? 'signature' : 'checksums';
    return file.sha256 ? 'digest' : 'none';
  }

  /** Says why no checksum is known for a file. */
  explainMissing(name: string): string {
    // Skip checksum files such as `other.zip.sha256`, which describe only one other file.
    const list = this.unread.find((list) => list.startsWith(`${name}.`) || !/\.sha256$/i.test(list));
    return list ? pastLimit(list) : 'its release has no checksum for it';
  }

  /** Returns an INTEGRITY error for a file that is less well verified than the settings demand. */
  refusal({ name }: ReleaseFile, proof: Proof): LarderError | undefined {
    const { key, checksums } = this.checks;
    if (!(key || checksums) || proof === 'signature' || proof === 'checksums') return undefined;
    const message = `the ${key ? 'signed ' : ''}checksums of ${this.subject} do not list these bytes of ${name}`;
    return new LarderError('INTEGRITY', message, {
      hint: `its entry in tools.releases demands that${this.unread.length > 0 ? `; ${pastLimit(this.unread[0])}` : ''}`,
    });
  }
}

function pastLimit(list: string | undefined): string {
  return `${list} was not read: the limit is ${MAX_DOCUMENTS} checksum files and signatures of 256 KiB each`;
}

/** Returns the checksum files of a release and their signatures, the shortest names first. */
export function selectDocuments(files: readonly ReleaseFile[], checks: ToolChecks): ReleaseFile[] {
  const small = files.filter(({ size }) => size <= MAX_DOCUMENT_BYTES);
  const lists = small.filter(({ name }) => isChecksumFile(name) || isWanted(name, checks));
  const documents = small.filter((file) => lists.some(({ name }) => `${file.name}.`.startsWith(`${name}.`)));
  return documents.sort((a, b) => a.name.length - b.name.length).slice(0, MAX_DOCUMENTS);
}

export function contentOf({ content = '' }: ReleaseFile): Buffer {
  return Buffer.from(content, 'base64');
}

/** Returns the keys in a file. It may have several, such as the old and new key of a rotation. @throws INTEGRITY */
async function readKeys(file: string): Promise<string[]> {
  const bytes = await readFile(file).catch((cause) => {
    throw new LarderError('INTEGRITY', 'the key cannot be read', { hint: KEY_HINT, cause });
  });
  const keys = decodeText(bytes).match(ARMORED_KEY);
  if (keys) return keys;
  throw new LarderError('INTEGRITY', 'the key is no public OpenPGP key in ASCII armor', { hint: KEY_HINT });
}

/** Checks that the keys can be parsed, so that a damaged key is not reported as a bad release. @throws INTEGRITY */
async function refuseDamaged(keys: readonly string[]): Promise<void> {
  const openpgp = await import('openpgp'); // loaded late, for a faster start
  await Promise.all(keys.map((armoredKeys) => openpgp.readKeys({ armoredKeys }))).catch((cause) => {
    throw new LarderError('INTEGRITY', 'the key is damaged', { hint: KEY_HINT, cause });
  });
}

function isWanted(name: string, { checksums }: ToolChecks): boolean {
  if (!checksums) return isChecksumFile(name);
  const isSignature = [...OPENPGP_ENDINGS, '.pem'].some((ending) => name.endsWith(ending));
  return !isSignature && new RegExp(`^${wildcardSource(checksums)}$`).test(name);
}

/** Reads the lines of `sha256sum`, with or without `--tag`, or the bare hash in a file such as `NAME.sha256`. */
function parseChecksums(file: ReleaseFile): [name: string, sha256: string][] {
  return decodeText(contentOf(file))
    .split('\n')
    .flatMap((line): [string, string][] => {
      const text = line.trim().replace(/^SHA256 ?\(([^()]+)\) ?= ?(\w{64})$/, '$2 $1');
      const [, sha256, path = file.name.replace(/\.sha256(?:sums?)?(?:\.txt)?$/i, '')] =
        /^([0-9a-f]{64})(?:[ \t]+\*?(\S+))?$/i.exec(text) ?? [];
      return sha256 ? [[path.slice(path.lastIndexOf('/') + 1), sha256.toLowerCase()]] : [];
    });
}

/** @throws INTEGRITY unless the key has signed one of the checksum files */
async function selectSigned(
  subject: string,
  lists: readonly ReleaseFile[],
  files: readonly ReleaseFile[],
  keyFile: string,
): Promise<{ signed?: ReleaseFile[]; signer?: Signer }> {
  const keys = await readKeys(keyFile);
  const signed: ReleaseFile[] = [];
  let signer: Signer | undefined;
  let problem: unknown;
  for (const list of lists) {
    const signatures = OPENPGP_ENDINGS.flatMap((ending) => files.filter(({ name }) => name === list.name + ending));
    for (const signature of signatures) {
      try {
        signer = await verify(subject, list, signature, keys);
        signed.push(list);
        break;
      } catch (error) {
        problem ??= error;
      }
    }
  }
  if (signer) return { signed, signer };
  await refuseDamaged(keys);
  const message = problem ? explain(problem) : `${subject} has no OpenPGP signature of ${lists[0]?.name}`;
  const hint = 'check key in tools.releases; its entry can be limited to the versions that this key has signed';
  throw new LarderError('INTEGRITY', message, { hint });
}

async function verify(subject: string, list: ReleaseFile, signature: ReleaseFile, keys: string[]): Promise<Signer> {
  const id = hash('sha256', JSON.stringify([keys, list.content, signature.content]));
  const signer = signers.get(id) ?? (await verifySignature(subject, contentOf(list), contentOf(signature), keys));
  signers.set(id, signer);
  return signer;
}
