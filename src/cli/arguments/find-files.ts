import { existsSync } from 'node:fs';
import { lstat, readdir, readFile, realpath, stat } from 'node:fs/promises';
import { basename, dirname, join, parse, relative, sep } from 'node:path';
import { escapeRegExp, wildcardSource } from '../../address/wildcards.ts';
import { LarderError } from '../../common/errors.ts';
import { decodeText } from '../../common/text.ts';
import { isCache, kindOf, TOOL_FILE_KINDS } from '../../terraform/file-kinds.ts';
import { isWhatLinkSays } from '../../terraform/linked-files.ts';
import { type ChosenFile, hasWantedName } from '../../terraform/request.ts';
import { describeFileError } from '../output/file-errors.ts';

/**
 * Reads the files that paths name, and those below them that may say what is needed. One file is open at a time. What
 * cannot be read has an `error`.
 * @param paths may have `*`, `?` and `**`, as may `excluded`
 * @throws INVALID_REQUEST when a path does not exist
 */
export async function findFiles(paths: readonly string[], excluded: readonly string[]): Promise<ChosenFile[]> {
  const walk = new Walk((await Promise.all(excluded.map(expand))).flat());
  for (const pattern of paths) {
    const found = await expand(pattern);
    if (found.length === 0) {
      const hint = 'name a file or a directory, or use --provider, --module, --cli or --tool';
      throw new LarderError('INVALID_REQUEST', `${pattern} cannot be read: ${describeFileError('ENOENT')}`, { hint });
    }
    for (const path of found) await walk.visit(path, true);
  }
  return [...walk.files.values()];
}

/** Returns a path as requests have it: relative to the working directory, with `/`. */
function requestPath(path: string): string {
  return relative('', path).replaceAll(sep, '/') || '.';
}

/** Reads a file. What the CLIs themselves read has to be UTF-8. */
async function readText(location: string): Promise<string> {
  const bytes = await readFile(location);
  const kind = kindOf(requestPath(location));
  const isForOthers = kind === undefined || kind === 'variables' || TOOL_FILE_KINDS.includes(kind);
  return isForOthers ? decodeText(bytes) : bytes.toString();
}

/** Reads a regular file. The result has no text if a link gives another sort of file the name of a configuration. */
async function readUnlessDisguised(location: string, isNamed: boolean): Promise<ChosenFile> {
  const path = requestPath(location);
  const text = await readText(location);
  const target = (await lstat(location)).isSymbolicLink() ? requestPath(await realpath(location)) : path;
  if (isWhatLinkSays(path, target, text)) return { path, text, isNamed };
  return { path, text: '', error: 'it is a link to a file that is no configuration of this kind, so it was not sent' };
}

/** Visits each real directory once, however many links lead to it. */
class Walk {
  readonly files = new Map<string, ChosenFile>();
  private readonly directories = new Set<string>();

  constructor(private readonly excluded: readonly string[]) {}

  /** @param location an absolute path with no link before its last part */
  async visit(location: string, isNamed = false): Promise<void> {
    const path = requestPath(location);
    if (this.isExcluded(location) || this.files.get(path)?.isNamed) return;
    let isNeeded = isNamed || hasWantedName(path);
    try {
      const found = await stat(location);
      isNeeded ||= found.isDirectory();
      if (found.isDirectory()) await this.visitDirectory(location);
      else if (!isNeeded) return;
      else if (found.isFile()) this.files.set(path, await readUnlessDisguised(location, isNamed));
      else if (isNamed) this.files.set(path, { path, text: await readText(location), isNamed });
      else this.files.set(path, { path, text: '', error: 'it is no regular file' });
    } catch (cause) {
      const { code } = cause as NodeJS.ErrnoException;
      const error = code === 'ENOENT' ? 'it is a link to nothing' : `it cannot be read: ${describeFileError(code)}`;
      if (isNeeded) this.files.set(path, { path, text: '', error });
    }
  }

  private async visitDirectory(location: string): Promise<void> {
    const directory = await realpath(location);
    if (directory !== location) this.addEntry(location, requestPath(directory));
    if (this.directories.has(directory)) return;
    this.directories.add(directory);
    const entries = await readdir(directory, { withFileTypes: true });
    for (const entry of entries.sort((a, b) => (a.name < b.name ? -1 : 1))) {
      const inner = join(directory, entry.name);
      if (kindOf(entry.name) === 'repository') this.addEntry(inner);
      else if (entry.isFile() ? hasWantedName(inner.replaceAll(sep, '/')) : !isCache(entry.name))
        await this.visit(inner);
    }
  }

  private addEntry(location: string, link?: string): void {
    const path = requestPath(location);
    this.files.set(path, { path, text: '', link });
  }

  private isExcluded(location: string): boolean {
    return this.excluded.some((path) => location === path || location.startsWith(path + sep));
  }
}

/** Returns the absolute paths that match a pattern, for shells that leave it as it is. */
async function expand(pattern: string): Promise<string[]> {
  const { root } = parse(pattern);
  const parts = pattern.slice(root.length).replaceAll(sep, '/').split('/');
  const paths = existsSync(pattern) ? [pattern] : await match(root || '.', parts);
  return Promise.all(paths.map(async (path) => join(await realpath(dirname(path)), basename(path))));
}

async function match(directory: string, [part, ...rest]: string[]): Promise<string[]> {
  if (part === undefined) return existsSync(directory) ? [directory] : [];
  if (!/[*?]/.test(part)) return match(join(directory, part), rest);
  const toSource = (literal: string): string => literal.split('?').map(escapeRegExp).join('.');
  const name = new RegExp(`^${wildcardSource(part, '.', toSource)}$`);
  const found = part === '**' ? await match(directory, rest) : [];
  const entries = await readdir(directory, { withFileTypes: true }).catch(({ code }) => {
    if (code === 'ENOENT' || code === 'ENOTDIR') return [];
    throw new LarderError('INVALID_REQUEST', `${directory} cannot be read: ${describeFileError(code)}`);
  });
  for (const entry of entries) {
    if (!name.test(entry.name) || isCache(entry.name) || (part === '**' && !entry.isDirectory())) continue;
    found.push(...(await match(join(directory, entry.name), part === '**' ? [part, ...rest] : rest)));
  }
  return found;
}
