/**
 * `serve --check` often runs without the variables and files that only the service gets. It replaces their settings with
 * valid values, so that all other settings can still be checked.
 */

import { accessSync, constants, existsSync } from 'node:fs';
import { dirname, isAbsolute, join } from 'node:path';
import { CONFIG_DIRECTORY } from '../installation.ts';
import { allows, type Shape } from './shapes.ts';

const SECRET_FILE = /^(?:(?:token|password|secretAccessKey|clientSecret|key)File|key|sshKey|cliConfig)$/;
const EXISTING_FILE = join(CONFIG_DIRECTORY, 'default.yaml');
const BY_FORMAT: Record<string, string> = {
  uri: 'https://unseen.invalid',
  file: EXISTING_FILE,
  redis: 'rediss://unseen.invalid',
  'ip-range': '192.0.2.1',
};
const TEXTS = ['unseen.invalid', 'unseen', '1s', '1GB', '0'.repeat(64), '00000000-0000-0000-0000-000000000000'];

/** Returns a value that a setting is likely to accept. */
export function substituteFor(shapes: readonly Shape[]): unknown {
  const [named] = shapes.flatMap((shape) => shape.enum ?? shape.const ?? BY_FORMAT[shape.format ?? ''] ?? []);
  if (named !== undefined) return named;
  if (allows(shapes, 'integer') || allows(shapes, 'number')) return 1;
  if (allows(shapes, 'boolean')) return false;
  return TEXTS.find((text) => shapes.every(({ pattern = '' }) => new RegExp(pattern).test(text))) ?? TEXTS[0];
}

/**
 * Says why this process cannot see a file that the service may well have. Returns undefined for a file that it can read,
 * and for a mistake: a file that is no secret and is missing from a directory that exists, or a key in place of its path.
 * The reason does not quote the path, because a token may have been written in its place.
 */
export function explainUnseenFile(setting: string, file: string): string | undefined {
  if (file.includes('-----BEGIN ')) return undefined;
  try {
    accessSync(file, constants.R_OK);
    return undefined;
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'EACCES') return 'this user may not read the file';
    const isMounted = SECRET_FILE.test(setting) || (isAbsolute(file) && !existsSync(dirname(file)));
    return isMounted ? 'the file does not exist here' : undefined;
  }
}
