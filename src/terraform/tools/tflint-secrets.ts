/** Removes secrets from tflint's configuration, in which `variables` and the keys of the AWS plugin are usual. Runs in browsers, too. */
import type { ConfigFile } from '../input.ts';

const KEPT = ['source', 'version', 'required_version', 'plugin_dir'];
const PLACEHOLDER = '"(not sent)"';

/** Comments, heredocs and strings. Each may lack its end, so that a damaged file does not give them away. */
const TEXTS =
  /(?:#|\/\/).*|\/\*[\s\S]*?(?:\*\/|$)|<<-?([\w-]+)(?=\r?\n)[\s\S]*?(?:\n[ \t]*\1(?=[ \t]*(?:\r?\n|$))|$)|"(?:\$\{[^}\n]{0,200}\}|[^"\\\n]|\\.)*"?/g;
/** What precedes a string that stays: the type of a block, or one of the `KEPT` arguments. */
const BEFORE_KEPT = new RegExp(`(?:(?:^|[\\s{])(?:${KEPT.join('|')})\\s*=[\\s(]*|(?:^|\\n)\\s*(?:plugin|rule)\\s*)$`);
const BEFORE_KEPT_IN_JSON = new RegExp(`"(?:${KEPT.join('|')})"\\s*:\\s*$`);

/** Returns the file without comments, and with a placeholder for each text that says nothing about downloads. */
export function withoutTflintSecrets({ path, text }: ConfigFile): ConfigFile {
  return path.endsWith('.json') ? redactJson(path, text) : { path, text: redactNative(text) };
}

/** Lines keep their numbers, and a syntax error stays one. */
function redactNative(text: string): string {
  return text.replace(TEXTS, (found: string, marker: string | undefined, offset: number) => {
    const lineEnds = found.replace(/[^\n]/g, '');
    if (marker !== undefined) return `<<-${marker}${lineEnds}${found.endsWith(marker) ? marker : ''}`;
    if (found.startsWith('/*')) return `/*${lineEnds}${found.endsWith('*/') ? '*/' : ''}`;
    if (!found.startsWith('"')) return '';
    if (BEFORE_KEPT.test(text.slice(Math.max(0, offset - 80), offset))) return found;
    return found.length > 1 && found.endsWith('"') ? PLACEHOLDER : '"';
  });
}

/** Works on the text, because a block may occur several times in one object. */
function redactJson(path: string, text: string): ConfigFile {
  try {
    JSON.parse(text);
  } catch {
    return { path, text: '', error: 'it is not valid JSON' }; // the parser's message would quote the text
  }
  const redact = (found: string, colon: string | undefined, offset: number): string =>
    colon || BEFORE_KEPT_IN_JSON.test(text.slice(Math.max(0, offset - 80), offset)) ? found : PLACEHOLDER;
  return { path, text: text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"(\s*:)?/g, redact) };
}
