/** The files of version managers: `.terraform-version` and its kin (tenv, tfenv, tgenv), and `.tool-versions` (asdf, mise). */
import { canonicalVersion, satisfies } from '../../address/version.ts';
import type { ConfigFile } from '../input.ts';
import type { ToolEntry, ToolFile } from './entries.ts';

/**
 * Returns a version file without comments, the options of tools, the user and the query of URLs, templates, and the
 * places that tools are built from. The readers below take its result. The set-up scripts do the same.
 */
export function withoutVersionSecrets({ path, text }: ConfigFile): ConfigFile {
  const plain = text
    .replace(/#.*|\[[\w. -]+=[^\]\r\n]*\]?/g, '')
    .replace(/\{[{%].*/g, '{{...}}')
    .replace(/:\/\/(?:\S{0,500}@)?([^\s?]*)\S*/g, '://$1')
    .replace(/(\s(?:path|ref|branch|tag|rev):)\S*/g, '$1');
  return { path, text: plain };
}

/** Reads `.tool-versions`. Each line has a name and one or more versions, all of which are installed. */
export function readToolVersions({ path, text }: ConfigFile): ToolFile {
  const found: ToolFile = { entries: [], problems: [], notes: [] };
  for (const [index, written] of text.split(/\r\n?|\n/).entries()) {
    const line = index + 1;
    const [name = '', ...versions] = written.trim().split(/\s+/);
    if (name === '') continue;
    if (versions.length === 0 || !/^[\w@]\S*\w$|^\w$/.test(name))
      found.problems.push({ file: path, line, message: 'write a name, a space and a version' });
    else for (const version of versions) addManaged(found, path, { name, version, line });
  }
  return found;
}

/** Adds a version in the syntax that asdf and mise share. */
export function addManaged(found: ToolFile, path: string, entry: Omit<ToolEntry, 'constraints'>): void {
  const { name, version } = entry;
  if (/^(?:system$|path:|ref:|branch:|tag:|rev:)/.test(version)) {
    found.notes.push(`${path}: ${name} comes from the machine or is built from source, so no release of it is needed`);
    return;
  }
  const constraints = version === 'latest' ? '' : parsePrefix(version.replace(/^(?:prefix|latest):/, ''));
  found.entries.push({ ...entry, constraints });
}

/** Returns constraints in the syntax of the CLIs, which tenv and tflint share; undefined for any other text. */
export function parseConstraints(text: string): string | undefined {
  if (!/^.{1,200}$/.test(text) || text.trim() === '') return undefined;
  const constraints = text.replace(/(?<![\w.-])v(?=\d)/g, '').trim();
  try {
    satisfies('0.0.0', constraints);
    return constraints;
  } catch {
    return undefined;
  }
}

/** Reads one version. Version managers take `1.11` for its newest patch, and `1` for its newest minor version. */
export function parsePrefix(text: string): string | undefined {
  const [, prefix] = /^v?(\d{1,15}(?:\.\d{1,15})?)\.?$/.exec(text) ?? [];
  return prefix === undefined ? canonicalVersion(text) : `~> ${prefix}.0`;
}
