/**
 * Removes secrets from tflint's configuration, in which `variables` and the keys of the AWS plugin are usual. Runs in
 * browsers, too. The set-up scripts do the same in `secrets.sh` and `secrets.ps1`, and
 * `test/support/tool-secrets-table.ts` has the cases for all three.
 */
import type { ConfigFile } from '../input.ts';

/**
 * The paths of the only words and strings that are sent. A path has a line for each block type, label, argument and value
 * up to a token, such as `\nplugin\naws\nversion\n0.38.0`. A `source` with `@` may have a password.
 */
const ALLOWED_PATHS = [
  /^\nplugin(?:\n.*)?$/,
  /^\nplugin\n.*\nsource(?:\n[^@\n]*)?$/,
  /^\nplugin\n.*\n(?:version|enabled)(?:\n.*)?$/,
  /^\nconfig(?:\nplugin_dir(?:\n.*)?)?$/,
  /^\ntflint(?:\nrequired_version(?:\n.*)?)?$/,
];
const KEYWORDS = /^(?:true|false|null|for|in|if)$/;
/** Longer than any allowed path. */
const MAX_PATH_LENGTH = 1_000;

/** Comments, heredocs and strings may lack their end, so that a damaged file does not give them away. */
const TOKENS = new RegExp(
  [
    /(?:#|\/\/).*|\/\*[\s\S]*?(?:\*\/|$)/,
    /<<-?([\w-]+)(?=\r?\n)[\s\S]*?(?:\n[ \t]*\1(?=[ \t]*(?:\r?\n|$))|$)/,
    /"(?:\$\{[^}\n]{0,200}\}|[^"\\\n]|\\.)*("?)/,
    /[^\s"#{}[\](),=:?!<>&|+*/%]+/,
    /[{}[\],\n]/,
  ]
    .map(({ source }) => source)
    .join('|'),
  'g',
);

/**
 * Returns the file with a placeholder for each word and string that is not allowed, and without comments. Punctuation
 * and line ends stay, so that a syntax error keeps its line. Reads the native syntax and JSON alike.
 */
export function withoutTflintSecrets({ path: file, text }: ConfigFile): ConfigFile {
  /** The path of each open bracket. */
  const open: string[] = [];
  let path = '';
  let count = 0;
  const rewrite = (token: string, marker: string | undefined, closingQuote: string | undefined): string => {
    const lineEnds = token.replace(/[^\n]/g, '');
    if (marker !== undefined) return `<<-EOT${lineEnds}${token.endsWith(marker) ? 'EOT' : ''}`;
    if (token.startsWith('/*')) return `/*${lineEnds}${token.endsWith('*/') ? '*/' : ''}`;
    if (/^[#/]/.test(token)) return '';
    if (/^[{}[\],\n]/.test(token)) {
      if ('{['.includes(token)) open.push(path);
      if ('}]'.includes(token)) open.pop();
      if (token !== '\n' || !file.endsWith('.json')) path = open.at(-1) ?? '';
      return token;
    }
    if (closingQuote === '') return '"';
    if (path.length < MAX_PATH_LENGTH) path += `\n${token.replaceAll('"', '')}`;
    const isAllowed =
      path.length < MAX_PATH_LENGTH && ALLOWED_PATHS.some((allowed) => allowed.test(path)) && !token.includes('${');
    if (isAllowed || KEYWORDS.test(token)) return token;
    if (closingQuote) return '"(not sent)"';
    return /^[\d-]/.test(token) ? '0' : `x${++count}`; // arguments need different names
  };
  return { path: file, text: text.replace(TOKENS, rewrite) };
}
