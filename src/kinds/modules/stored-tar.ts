import { type ErrorCode, LarderError } from '../../common/errors.ts';
import type { OpenFile } from '../../storage/files.ts';
import { gunzip, readTar, type TarVisitor } from '../../upstream/archives/tar.ts';

/**
 * Goes through the entries of a stored package.
 * @param code of the error for a package that cannot be read
 * @throws also the LarderErrors of the file and of the visitor
 */
export async function readStoredPackage(file: OpenFile, visitor: TarVisitor, code: ErrorCode): Promise<void> {
  try {
    await readTar(gunzip(file.read()), visitor);
  } catch (cause) {
    if (cause instanceof LarderError) throw cause;
    // An imported package may match its hash and still be no usable tar. `verify` compares only the hash.
    const hint = 'an operator can run larder verify and, if that finds nothing, larder purge for this version';
    const reason = cause instanceof RangeError ? `: ${cause.message}` : '';
    throw new LarderError(code, `the package cannot be read${reason}`, { cause, hint });
  }
}
