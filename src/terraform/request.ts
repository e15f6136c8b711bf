/** Chooses the files that the commands and the web UI send to the server. Runs in browsers, too. */

import {
  hasTerragruntNeeds,
  hasTflintBlock,
  isCache,
  isLoadedAutomatically,
  kindOf,
  TOOL_FILE_KINDS,
} from './file-kinds.ts';
import type { ConfigFile } from './input.ts';
import { providersInState } from './state.ts';
import { withoutMiseSecrets } from './tools/mise.ts';
import { withoutTflintSecrets } from './tools/tflint-secrets.ts';
import { withoutVersionSecrets } from './tools/version-files.ts';
import { isWarmList } from './warm-list.ts';
import { withOnlyEntries } from './warm-list-secrets.ts';

export interface ChosenFile extends ConfigFile {
  /** Whether the user has chosen this very file, and not its directory. */
  readonly isNamed?: boolean;
}

/** Returns whether a file that was found in a directory may name providers, modules or tools. */
export function isWanted(path: string): boolean {
  return hasWantedName(path) && !path.split('/').slice(0, -1).some(isCache);
}

/** Like `isWanted`, for a caller that skips the directories of caches itself. */
export function hasWantedName(path: string): boolean {
  const kind = kindOf(path);
  if (kind === undefined || kind === 'ignored') return false;
  return kind !== 'variables' || isLoadedAutomatically(path);
}

/** Returns a file that names tools without its secrets, and any other file as it is. */
export function withoutToolSecrets(file: ConfigFile): ConfigFile {
  if (file.link !== undefined || file.error !== undefined) return file;
  const kind = kindOf(file.path);
  if (kind === 'mise') return withoutMiseSecrets(file);
  if (kind === 'tflint') return withoutTflintSecrets(file);
  return kind && TOOL_FILE_KINDS.includes(kind) ? withoutVersionSecrets(file) : file;
}

/** Removes what the server does not read, as it may be secret: other files, resources in states, and variable values. */
export function prepareFiles(chosen: readonly ChosenFile[]): ConfigFile[] {
  const hasUnits = chosen.some(({ path }) => kindOf(path) === 'unit' || kindOf(path) === 'stack');
  const variables = new Set(chosen.flatMap(({ text }) => text.match(/(?<=\bvar(?:\.|\[\\?"))[\p{L}\d_-]+/gu) ?? []));
  const readers = chosen.filter(({ path, text }) => hasUnits && isForTerragrunt(path) && READS_FILE.test(text));
  return chosen.flatMap(({ isNamed, ...file }): ConfigFile[] => {
    if (file.link !== undefined || file.error !== undefined) return [file];
    if (isMisnamedTflintConfig(file)) return isNamed ? [{ ...file, text: '', error: MISNAMED_TFLINT_CONFIG }] : [];
    switch (kindOf(file.path)) {
      case 'repository':
      case 'component':
        return [{ ...file, text: '' }];
      case 'ignored':
        return [{ ...file, text: '', error: 'init does not read a file of this name' }];
      case 'state':
        return [withoutResources(file)];
      case 'variables':
        return [isNamed ? file : withoutValues(file, variables)];
      case 'shared':
        if (hasUnits) return [file];
        return isNamed || hasTerragruntNeeds(file.text) ? [{ ...file, text: '' }] : [];
      case undefined:
        if (readers.some(({ text }) => mentions(text, file.path))) return [file];
        if (isWarmList(file)) return [withOnlyEntries(file)];
        // The error keeps a `file()` call with a computed argument from treating this as an empty file.
        return [{ ...file, text: '', ...(hasUnits && { error: NOT_READ }) }];
      default:
        return [withoutToolSecrets(file)];
    }
  });
}

const READS_FILE = /\b(?:file|fileexists|templatefile|read_terragrunt_config)\s*\(/;
const NOT_READ =
  'it is no configuration, lock file, state, version file or Terragrunt file, and no file() has its name, so it was not sent';

function isForTerragrunt(path: string): boolean {
  const kind = kindOf(path);
  return kind === 'unit' || kind === 'stack' || kind === 'shared';
}

/** Returns whether a string in a text ends with the name of a file, as the argument of Terragrunt's `file()` does. */
function mentions(text: string, path: string): boolean {
  const name = path.slice(path.lastIndexOf('/') + 1);
  return ['"', '/'].some((before) => ['"', '\\"'].some((after) => text.includes(before + name + after)));
}

const MISNAMED_TFLINT_CONFIG =
  'it looks like a configuration of tflint, so it was not sent; name it .tflint.NAME.hcl, or use --stdin-name .tflint.hcl';

/** Under another name, tflint's configuration would be sent with its secrets. A file of Terragrunt may quote one. */
function isMisnamedTflintConfig({ path, text }: ConfigFile): boolean {
  const kind = kindOf(path);
  if (kind !== undefined && kind !== 'shared') return false;
  return hasTflintBlock(text) && !hasTerragruntNeeds(text) && !/^[ \t\uFEFF]*(?:locals|inputs)\b/m.test(text);
}

function withoutResources({ path, text }: ConfigFile): ConfigFile {
  try {
    const resources = providersInState(text).map((source) => ({ provider: `provider["${source}"]` }));
    return { path, text: JSON.stringify({ version: 4, resources }) };
  } catch (error) {
    return { path, text: '', error: (error as Error).message };
  }
}

/** Stands for a value in a file of variables that was not sent. */
export const NOT_SENT = '(not sent)';

/** Stands in such a file for the variables that no file of the request uses. A remote module may use them. */
export const OTHER_VARIABLES = '__others__';

/**
 * Reduces a file of variables to the names of the known variables that it may set. Any other word that looks like a
 * name is left out, because it may be a part of a secret.
 */
function withoutValues({ path, text }: ConfigFile, variables: ReadonlySet<string>): ConfigFile {
  const assigned = new Set(text.match(/(?<![\p{L}\d_-])[\p{L}_][\p{L}\d_-]*(?="?\s*[=:])/gu));
  const names = [...new Set([...assigned].map((name) => (variables.has(name) ? name : OTHER_VARIABLES)))];
  if (!path.endsWith('.json')) return { path, text: names.map((name) => `${name} = "${NOT_SENT}"\n`).join('') };
  return { path, text: JSON.stringify(Object.fromEntries(names.map((name) => [name, NOT_SENT]))) };
}
