import { access, constants, open, stat, statfs } from 'node:fs/promises';
import { dirname } from 'node:path';
import { LarderError } from '../common/errors.ts';
import type { Outcome } from '../upstream/doctor/examination.ts';

const HINTS: Record<string, string> = {
  ENOENT: 'create its directory',
  EISDIR: 'name a file in log.audit, not a directory',
  ENOSPC: 'free some space on its disk',
  EROFS: 'choose a writable place, such as the data directory; with systemd, add it to ReadWritePaths',
};

/** Checks that lines can be added. Creates no file, because this may run as another user than the server. */
export async function checkAuditLog(file: string): Outcome {
  try {
    const found = await stat(file).catch((error) => (error.code === 'ENOENT' ? undefined : Promise.reject(error)));
    if (found) await (await open(file, constants.O_WRONLY | constants.O_APPEND | constants.O_NONBLOCK)).close();
    else await access(dirname(file), constants.W_OK);
    // Pipes and devices, such as /dev/stdout, have no space to run out of.
    const disk = found?.isFile() === false ? undefined : await statfs(found ? file : dirname(file));
    if (disk && disk.blocks > 0 && disk.bavail === 0) throw Object.assign(new Error(), { code: 'ENOSPC' });
    return `${file} can be ${found ? 'written' : 'created'}`;
  } catch (error) {
    const { code = '' } = error as NodeJS.ErrnoException;
    const hint = HINTS[code] ?? 'correct log.audit, or let the user of the server write there';
    throw new LarderError('STORAGE', `${file} cannot be written: ${code}`, { hint });
  }
}
