/** The tokens of `larder login`, in a file that only its owner can read. */

import { randomUUID } from 'node:crypto';
import { mkdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { dirname, join } from 'node:path';
import * as z from 'zod';
import { LarderError } from '../../common/errors.ts';
import { parseDisposable } from '../../common/json.ts';
import { decodeText } from '../../common/text.ts';
import { describeFileError } from '../output/file-errors.ts';

/** A token is sent to its `server` and to no other. `ca` is the file that was given with `--ca`. */
const login = z.object({ server: z.string(), token: z.string(), ca: z.string().optional() });
const schema = z.object({ logins: z.array(login) });
export type Login = z.infer<typeof login>;

/** Returns the path of the file. */
export function loginsFile(): string {
  const { XDG_CONFIG_HOME, APPDATA } = process.env;
  const directory = XDG_CONFIG_HOME || (process.platform === 'win32' && APPDATA) || join(homedir(), '.config');
  return join(directory, 'larder', 'logins.json');
}

/** Finds the login for a server, or the latest one if no server is named. @throws INVALID_REQUEST */
export async function findLogin(server?: string): Promise<Login | undefined> {
  const wanted = server && canonicalServer(server);
  return (await readLogins()).findLast((each) => server === undefined || each.server === wanted);
}

/** Adds a login as the latest one, in place of an earlier one for its server. @throws INVALID_REQUEST */
export async function saveLogin(added: Login): Promise<void> {
  await writeLogins([...(await readLogins()).filter(({ server }) => server !== added.server), added]);
}

/** @throws INVALID_REQUEST */
export async function removeLogin(removed: Login): Promise<void> {
  await writeLogins((await readLogins()).filter(({ server }) => server !== removed.server));
}

/** Returns the one spelling of a mirror's URL, without a user and a password. @throws INVALID_REQUEST */
export function canonicalServer(text: string): string {
  const url = URL.parse(text);
  if (url && /^https?:$/.test(url.protocol)) return url.origin + url.pathname.replace(/\/+$/, '');
  // The text is not repeated, because it may be a token in the wrong place.
  throw new LarderError('INVALID_REQUEST', 'the address of the mirror is not a URL', {
    hint: 'write it like https://larder.corp.example',
  });
}

async function readLogins(): Promise<Login[]> {
  let bytes: Buffer;
  try {
    bytes = await readFile(loginsFile());
  } catch (error) {
    // A service may have no home directory, or under sudo that of another user. It has not signed in then.
    const { code = '' } = error as NodeJS.ErrnoException;
    if (['ENOENT', 'ENOTDIR', 'EACCES', 'ERR_SYSTEM_ERROR'].includes(code)) return [];
    throw new LarderError('INVALID_REQUEST', `${loginsFile()} cannot be read: ${describeFileError(code)}`);
  }
  const found = parseDisposable(schema, decodeText(bytes));
  if (found) return found.logins;
  const hint = 'remove it, and run larder login again';
  throw new LarderError('INVALID_REQUEST', `${loginsFile()} is damaged`, { hint });
}

async function writeLogins(logins: readonly Login[]): Promise<void> {
  const file = loginsFile();
  const temporary = `${file}.${randomUUID()}`;
  try {
    if (logins.length === 0) return await rm(file, { force: true });
    await mkdir(dirname(file), { recursive: true, mode: 0o700 });
    await writeFile(temporary, `${JSON.stringify({ logins }, null, 2)}\n`, { mode: 0o600, flag: 'wx' });
    await rename(temporary, file);
  } catch (error) {
    await rm(temporary, { force: true }).catch(() => {});
    const hint = 'XDG_CONFIG_HOME names another directory for it';
    const { code } = error as NodeJS.ErrnoException;
    throw new LarderError('INVALID_REQUEST', `${file} cannot be written: ${code}`, { hint });
  }
}
