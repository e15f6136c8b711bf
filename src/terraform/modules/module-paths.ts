/** Finds the paths that a configuration file names after `path.module`. Reads the text, and evaluates nothing. */

export interface NamedPath {
  readonly line: number;
  /** Relative to the directory of the file. Of a computed path, the directories before its first computed part. */
  readonly path: string;
  readonly isComputed: boolean;
  /** The path up to its first space or shell operator, if it has one. The text may be a command, such as `run.sh --all`. */
  readonly firstWord: string | undefined;
  /** Whether it follows `path.root`, which is the directory of the module only when no other module calls it. */
  readonly isOfRoot: boolean;
}

/** Also matches strings, so that a `#` in one of them starts no comment. */
const STRING_OR_COMMENT = /"[^"\n]*"?|(?<!\S)(?:(?:#|\/\/).*|\/\*[\s\S]*?(?:\*\/|$))/g;
/** The file that `archive_file` writes, and that no commit needs to have. */
const OUTPUT_PATH = /^[ \t]*output_path[ \t]*=.*/gm;
const BASE = String.raw`(?<!\$\$\{)\bpath\.(?<base>module|root)\b`;
const TEXT = String.raw`(?<text>[^"\\$%*?{[\r\n]{0,1000})(?<next>.?)`;
const FORMS = [
  // "${path.module}/files/a", "${abspath(path.module)}/files/a" and fileset(path.module, "files/*")
  String.raw`${BASE}\)?(?: ?\}/|,\s{0,80}"(?:%s/)?)(?=${TEXT})`,
  // format("%s/files/a", path.module)
  String.raw`"%s/(?=${TEXT})[^"\n]{0,1000}",\s{0,80}(?:abspath\()?${BASE}`,
].map((form) => new RegExp(form, 'g'));
/** `dirname(path.module)` and `join("/", [path.module, "..", …])` lead to somewhere in the directory above. */
const LEADS_ABOVE = /\bdirname\((?:abspath\()?path\.module\b|\bpath\.module(?=,\s{0,80}"\.\.",)/g;

export function findNamedPaths(source: string): NamedPath[] {
  if (!source.includes('path.')) return [];
  const code = source
    .replace(OUTPUT_PATH, '')
    .replace(STRING_OR_COMMENT, (text) => (text.startsWith('"') ? text : text.replace(/.+/g, '')));
  const matches = [...FORMS, LEADS_ABOVE].flatMap((form) => [...code.matchAll(form)]);
  const byIndex = new Map(matches.map((match) => [match.index, match])); // of two forms at one place, the later counts
  let [line, counted] = [1, 0];
  return [...byIndex.values()]
    .sort((a, b) => a.index - b.index)
    .map(({ index, groups }): NamedPath => {
      line += code.slice(counted, index).split('\n').length - 1;
      counted = index;
      const { base, text = '../', next = '$' } = groups ?? {};
      const isComputed = !['', '"', '\\'].includes(next);
      const path = isComputed ? text.slice(0, text.lastIndexOf('/') + 1) : text;
      return {
        line,
        path,
        isComputed,
        firstWord: /^[^\s';&|)]*(?=[\s';&|)])/.exec(text)?.[0],
        isOfRoot: base === 'root',
      };
    });
}
