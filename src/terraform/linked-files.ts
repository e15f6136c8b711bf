/** Decides whether the target of a symbolic link is sent. A link named `main.tf` may lead to any file of the machine. */

import { unlessThrown } from '../common/errors.ts';
import { type FileKind, kindOf } from './file-kinds.ts';

const KINDS_WITH_BLOCKS: readonly FileKind[] = ['module', 'test', 'lock', 'unit', 'stack', 'shared'];
const KINDS_WITH_VERSIONS: readonly FileKind[] = ['cliVersion', 'toolVersion', 'toolVersions'];

/** The blocks of the CLIs and of Terragrunt that the top of a configuration file has. */
const BLOCKS = [
  ...['terraform', 'provider', 'module', 'resource', 'data', 'ephemeral', 'variable', 'locals', 'output'],
  ...['moved', 'removed', 'import', 'check', 'run', 'variables', 'mock_provider'],
  ...['include', 'generate', 'remote_state', 'dependency', 'dependencies', 'inputs', 'unit', 'stack'],
];
const BLOCK = new RegExp(
  String.raw`^[ \t\uFEFF]*(?:inputs[ \t]*=|(?:${BLOCKS.join('|')})(?:[ \t]+[\w"./-]+)*[ \t]*\{)`,
  'm',
);
/** A line of a version file: the name of a tool or none, and then a version, a constraint or a keyword. */
const VERSION_LINE = /^(?:[\w-]+\s+)?(?:[v~<>=!\s]*\d+(?:\.\d|$)|(?:latest|min-required|system|lts)\b|(?:ref|path):)/;

/**
 * Returns whether the name or the text of a link's target shows that it is what the name of the link says.
 * @param target the real path, with `/`
 */
export function isWhatLinkSays(link: string, target: string, text: string): boolean {
  const kind = kindOf(link);
  if (kind === kindOf(target)) return true;
  if (kind && KINDS_WITH_BLOCKS.includes(kind))
    return listLines(text).length === 0 || (link.endsWith('.json') ? hasOnlyBlocksInJson(text) : BLOCK.test(text));
  if (kind && KINDS_WITH_VERSIONS.includes(kind)) return listLines(text).every((line) => VERSION_LINE.test(line));
  return true; // `prepareFiles` sends only what it can read in the file, or the user has named a file of variables
}

/** Lists the lines that are neither empty nor comments. */
function listLines(text: string): string[] {
  return text
    .split(/\r\n?|\n/)
    .map((line) => line.trim())
    .filter((line) => line !== '' && !line.startsWith('#'));
}

function hasOnlyBlocksInJson(text: string): boolean {
  const keys = unlessThrown(() => Object.keys(JSON.parse(text)));
  return keys?.every((key) => key === '//' || BLOCKS.includes(key)) ?? false;
}
