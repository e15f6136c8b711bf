import { hash } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { quoteForSh } from '../common/text.ts';
import { CACHES, TOOL_FILES } from '../terraform/file-kinds.ts';
import { miseVariables } from './mise.ts';
import { quoteForPowerShell } from './quote.ts';
import {
  CHECK_NAMESPACE,
  type Connection,
  gitRewrites,
  gitSection,
  hostBlocksOnly,
  mirrorHosts,
  tokenRegistries,
  variables,
} from './snippets.ts';

const { tflint: TFLINT_FILES, ...VERSION_FILES } = TOOL_FILES;

/** How each language includes a file, and writes a string in which nothing has a meaning. */
const LANGUAGES = {
  sh: { include: /^\. \.\/(\w+\.sh)$/gm, quote: quoteForSh },
  ps1: { include: /^\. \$PSScriptRoot\/(\w+\.ps1)$/gm, quote: quoteForPowerShell },
};
export type Language = keyof typeof LANGUAGES;

/** Returns the number by which a script tells the answers of this mirror from those of any other server. */
export function checkMark(url: string): number {
  return hash('sha256', url, 'buffer').readUIntBE(0, 3) + 1;
}

/**
 * Returns the text of `setup.sh` or `setup.ps1` with all that it includes, and with placeholders for its values.
 * @param directory has the folders `sh` and `ps1`
 */
export async function readTemplate(directory: string, language: Language): Promise<string> {
  const read = (name: string): Promise<string> => readFile(join(directory, language, name), 'utf8');
  const pieces = (await read(`setup.${language}`)).split(LANGUAGES[language].include);
  const texts = await Promise.all(pieces.map((piece, index) => (index % 2 === 1 ? read(piece) : piece)));
  return texts.join('').replaceAll('\r\n', '\n'); // git may have checked the files out for Windows
}

/**
 * Returns a set-up script for one mirror. Values replace placeholders such as `'@URL@'` as quoted strings, and in no other way.
 * @param authority the certificate of the mirror's own CA, in PEM; empty when it has none
 */
export function fillTemplate(template: string, language: Language, connection: Connection, authority: string): string {
  const { url, registries, otherServices, gitHosts, needsToken, hasLogin, mirrorNames = [] } = connection;
  const values: Record<string, string | readonly string[]> = {
    URL: url,
    NEEDS_TOKEN: needsToken ? 'yes' : '',
    TAKES_TOKEN: needsToken || connection.hasPrivateModules ? 'yes' : '',
    HAS_LOGIN: hasLogin ? 'yes' : '',
    AUTHORITY: authority.replaceAll('\r', '').trim(),
    REGISTRIES: registries,
    TOKEN_REGISTRIES: tokenRegistries(connection),
    UNKNOWN_REGISTRIES: registries.filter((hostname) => !otherServices[hostname]),
    MIRROR_HOSTS: mirrorHosts(connection),
    MIRROR_ALIASES: mirrorNames,
    HOST_BLOCKS: hostBlocksOnly(connection),
    GIT_HOSTS: gitHosts,
    GIT_REWRITES: gitRewrites(connection),
    GIT_SECTION: gitSection(connection),
    VARIABLES: Object.entries({ ...variables(connection), ...miseVariables(connection) }).map(
      ([name, value]) => `${name}=${value}`,
    ),
    VERSION_FILES: Object.values(VERSION_FILES).flat(),
    TFLINT_FILES,
    CACHES,
    CHECK_NAMESPACE,
    CHECK_MARK: `${checkMark(url)}`,
  };
  return template.replace(/'@([A-Z_]+)@'/g, (_placeholder, name: string) => {
    const value = values[name];
    if (value === undefined) throw new Error(`setup.${language} has the unknown placeholder ${name}`);
    return LANGUAGES[language].quote([value].flat().join('\n'));
  });
}
