/** Writes HCL as `fmt` would. It imports nothing, so that the web UI can use it. */

const MAX_LINE_LENGTH = 60;
const ESCAPES: Record<string, string> = { '\n': '\\n', '\r': '\\r', '\t': '\\t', '"': '\\"', '\\': '\\\\' };

/** A name with the source code of its value. */
export type Argument = readonly [name: string, value: string];

export function isIdentifier(text: string): boolean {
  return /^[\p{ID_Start}_][\p{ID_Continue}-]*$/u.test(text);
}

/** Returns a quoted string in which no character has a meaning. */
export function formatString(text: string): string {
  const escapeCharacter = (character: string): string =>
    ESCAPES[character] ?? `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`;
  const escaped = text.replace(/["\\\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu, escapeCharacter);
  return `"${escaped.replace(/([$%])\{/g, '$1$1{')}"`;
}

/** @param items as source code */
export function formatList(items: readonly string[]): string {
  const line = `[${items.join(', ')}]`;
  if (line.length <= MAX_LINE_LENGTH && !line.includes('\n')) return line;
  return `[\n${indent(items.map((item) => `${item},`).join('\n'))}\n]`;
}

export function formatObject(members: readonly Argument[]): string {
  const formatKey = (key: string): string => (isIdentifier(key) && key !== 'for' ? key : formatString(key));
  return formatBody([members.map(([key, value]) => [formatKey(key), value])]);
}

/** Returns groups of arguments in braces, with an empty line between two groups. */
export function formatBody(groups: readonly (readonly Argument[])[]): string {
  const texts = groups.filter((group) => group.length > 0).map(formatArguments);
  return texts.length === 0 ? '{}' : `{\n${indent(texts.join('\n\n'))}\n}`;
}

/** Aligns the equals signs of neighbours. A value with several lines is aligned with none. */
function formatArguments(all: readonly Argument[]): string {
  const runs: Argument[][] = [[]];
  for (const argument of all) {
    if (argument[1].includes('\n')) runs.push([argument], []);
    else runs.at(-1)?.push(argument);
  }
  const formatRun = (run: readonly Argument[]): string[] => {
    const width = run.reduce((widest, [name]) => Math.max(widest, name.length), 0);
    return run.map(([name, value]) => `${name.padEnd(width)} = ${value}`);
  };
  return runs.flatMap(formatRun).join('\n');
}

function indent(text: string): string {
  return text.replace(/^(?=.)/gm, '  ');
}
