import { unlessThrown } from './errors.ts';

/** Decodes a file as editors and shells save it: UTF-8 or UTF-16, with or without a byte order mark. */
export function decodeText(bytes: Uint8Array): string {
  const [first, second] = bytes;
  if ((first === 0xff && second === 0xfe) || second === 0) return new TextDecoder('utf-16le').decode(bytes);
  if ((first === 0xfe && second === 0xff) || first === 0) return new TextDecoder('utf-16be').decode(bytes);
  return new TextDecoder().decode(bytes);
}

/** Control characters, line separators, and the marks that reverse the direction of text. */
const CONTROLS = /[\p{Cc}\p{Zl}\p{Zp}\p{Bidi_Control}]/gu;
/** Matches the start of a CI log command: `::error::` at the start of a line, `##[group]` or `##vso[` anywhere. */
const CI_COMMANDS = /^\s*:(?=:)|#(?=#\w{0,20}\[)/g;

/**
 * Escapes the control characters and CI log commands in a line, so that they are shown and not executed. The escapes
 * look like `\u001b`, so a line of JSON keeps its meaning.
 */
export function printable(line: string): string {
  const escapeLast = (found: string): string => {
    const code = found.charCodeAt(found.length - 1);
    return `${found.slice(0, -1)}\\u${code.toString(16).padStart(4, '0')}`;
  };
  return line.replace(CONTROLS, escapeLast).replace(CI_COMMANDS, escapeLast);
}

/** Returns a text as one word of a shell's command. */
export function shellWord(text: string): string {
  return /^[\w@%+=:,./-]+$/.test(text) ? text : quoteForSh(text);
}

/** Quotes a string for a POSIX shell, so that every character is literal. */
export function quoteForSh(text: string): string {
  return `'${text.replaceAll("'", `'\\''`)}'`;
}

/** Writes a time like `2026-03-26 14:05 UTC`. @param time in ISO 8601, or in milliseconds since the epoch */
export function formatTime(time: string | number): string {
  return `${new Date(time).toISOString().slice(0, 16).replace('T', ' ')} UTC`;
}

/** Decodes `%C3%BC` to `ü`. Returns a text with an invalid escape as it is. */
export function percentDecode(text: string): string {
  return unlessThrown(() => decodeURIComponent(text)) ?? text;
}
