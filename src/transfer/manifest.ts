import { createHash } from 'node:crypto';
import { mkdir, readdir, readFile, rename, writeFile } from 'node:fs/promises';
import { dirname, join, sep } from 'node:path';
import * as z from 'zod';
import { LarderError } from '../common/errors.ts';
import { parseDisposable } from '../common/json.ts';
import { decodeText } from '../common/text.ts';
import { blockListSchema, passedBlockSchema } from '../policy/rules/block-list.ts';
import { hashFile as hashExistingFile } from '../storage/files.ts';

export const MANIFEST_FILE = 'larder-export.json';
const FORMAT = 2;
/**
 * The format of an export made with `--since`. It has its own number so that releases before 0.4 refuse it: they would
 * not check that the earlier exports have been imported.
 */
const FORMAT_SINCE = 3;

/** The files that operating systems keep at the top of a removable disk. They are not part of an export. */
const OF_THE_SYSTEM = /^(?:[.$]|lost\+found$|System Volume Information$)/;

const exportedPath = z.string().regex(/^(?!(?:.*\/)?\.\.?\/)[^\\]+$/);

const manifestSchema = z.object({
  format: z.literal([FORMAT, FORMAT_SINCE]),
  /** The SHA-256 of each file that `import` reads, by its path. */
  files: z.record(exportedPath, z.string()),
  /** Why something that was asked for is not in the export, by its name. */
  absent: z.record(z.string(), z.string()),
  /** The blocks at the time of the export, and that time. Missing before 0.4. */
  blocks: blockListSchema.optional(),
  /** The blocks that `blocks` leaves out, because a mirror of 0.4 would show them to anonymous clients. */
  privateBlocks: z.array(passedBlockSchema).optional(),
  /** The time of the export that `--since` has named. */
  since: z.iso.datetime().optional(),
  /** The files that are left out, by path, each with the time of the export that had it. */
  earlier: z.record(exportedPath, z.object({ sha256: z.string(), at: z.iso.datetime().optional() })).optional(),
  /** The refs and their objects in each bundle, by path. A mirror writes its own bundles, so their SHA-256 tells nothing. */
  refs: z.record(exportedPath, z.array(z.string())).optional(),
});
type WrittenManifest = Omit<z.infer<typeof manifestSchema>, 'format'>;
/** Its `blocks` include the private ones. */
export type Manifest = Omit<WrittenManifest, 'privateBlocks'>;

/** The entry of `absent` by which the commands of 0.3 and 0.4 report the blocks that they do not see. */
const PRIVATE_BLOCKS = 'the blocks on private content';

/** Returns undefined when a directory has no manifest. */
export function readManifestFile(root: string): Promise<Buffer | undefined> {
  return readFile(join(root, MANIFEST_FILE)).catch(ignoreMissing);
}

/** @throws INVALID_REQUEST when it is damaged or of a later release */
export function parseManifest(root: string, bytes: Buffer | undefined): Manifest {
  if (!bytes) return { files: {}, absent: {} };
  const [file, text] = [join(root, MANIFEST_FILE), decodeText(bytes)];
  const manifest = parseDisposable(manifestSchema, text);
  if (manifest) return joinBlocks(manifest);
  const { format = 0 } = parseDisposable(z.object({ format: z.number() }), text) ?? {};
  if (format > FORMAT_SINCE)
    throw new LarderError('INVALID_REQUEST', `${file} has the format ${format}`, { hint: 'use a later Larder' });
  throw new LarderError('INVALID_REQUEST', `${file} is damaged`, { hint: 'remove it, and export again' });
}

/** Says why `parseManifest` has refused these bytes. */
export function explainRefusedManifest(bytes: Buffer): string {
  const text = decodeText(bytes).trim();
  if (text === '') return 'it is empty';
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return text.startsWith('{') && !text.endsWith('}') ? 'it is cut off' : 'it is not valid JSON';
  }
  const { format } = z.object({ format: z.number() }).safeParse(value).data ?? {};
  if (format === undefined) return 'it has no format number';
  if (format > FORMAT_SINCE) return `it has the format ${format}, which needs a later Larder`;
  if (format < FORMAT) return `it has the format ${format}, which is too old`;
  return `its field ${manifestSchema.safeParse(value).error?.issues[0]?.path.join('.')} is missing or wrong`;
}

export function writeManifest(root: string, manifest: Manifest): Promise<void> {
  const { files, absent, blocks, privateBlocks, since, earlier, refs } = splitBlocks(manifest);
  const format = Object.keys(earlier ?? {}).length > 0 ? FORMAT_SINCE : FORMAT;
  const text = JSON.stringify({ format, since, absent, blocks, privateBlocks, files, earlier, refs }, null, 2);
  return writeWhole(join(root, MANIFEST_FILE), `${text}\n`);
}

/** Moves the private blocks out of sight of earlier commands. `addresses` keeps these from lifting what they do not see. */
function splitBlocks(manifest: Manifest): WrittenManifest {
  const { blocks: list, absent } = manifest;
  const privateBlocks = list?.blocks.filter(({ isPrivate }) => isPrivate) ?? [];
  if (!list || privateBlocks.length === 0) return manifest;
  const blocks = list.blocks.filter(({ isPrivate }) => !isPrivate);
  const reason = 'only the import of a release after 0.4 takes them, and lifts blocks';
  return {
    ...manifest,
    absent: { ...absent, [PRIVATE_BLOCKS]: reason },
    blocks: { ...list, blocks, addresses: blocks.map(({ pattern }) => pattern) },
    privateBlocks,
  };
}

/** The inverse of `splitBlocks`. */
function joinBlocks({ privateBlocks, ...manifest }: WrittenManifest): Manifest {
  if (!manifest.blocks || !privateBlocks) return manifest;
  const { mirror, at, blocks } = manifest.blocks;
  const { [PRIVATE_BLOCKS]: _reason, ...absent } = manifest.absent;
  return { ...manifest, absent, blocks: { mirror, at, blocks: [...blocks, ...privateBlocks] } };
}

/** Writes a file atomically, so that an interruption leaves no partial file under its name. */
export async function writeWhole(file: string, text: string): Promise<void> {
  await mkdir(dirname(file), { recursive: true });
  await writeFile(`${file}.partial`, text);
  await rename(`${file}.partial`, file);
}

/** Lists the paths in an export, without the `._` files that macOS adds. */
export async function listPaths(root: string): Promise<string[]> {
  const paths: string[] = [];
  for (const top of await readdir(root, { withFileTypes: true })) {
    if (OF_THE_SYSTEM.test(top.name)) continue;
    if (top.isFile()) {
      paths.push(top.name);
      continue;
    }
    for (const name of await readdir(join(root, top.name), { recursive: true }))
      paths.push(`${top.name}/${name.replaceAll(sep, '/')}`);
  }
  return paths.filter((path) => !path.includes('/._'));
}

/** Returns the SHA-256 in hexadecimal; undefined when there is no such file. */
export function hashFile(file: string): Promise<string | undefined> {
  return hashExistingFile(file).catch(ignoreMissing);
}

export function hashBytes(bytes: string | Buffer): string {
  return createHash('sha256').update(bytes).digest('hex');
}

export function ignoreMissing(error: NodeJS.ErrnoException): undefined {
  if (error.code !== 'ENOENT') throw error;
}
