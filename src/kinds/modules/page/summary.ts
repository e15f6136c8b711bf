/** Finds the description of a module in its README. Runs in a worker thread, because Markdown can be slow to parse. */
import { Lexer, type Token } from 'marked';
import { withoutFrontMatter } from './front-matter.ts';

const MAX_LENGTH = 240;
/** The start of a README in which a description is looked for, in characters. */
const SEARCHED_LENGTH = 16_384;
/** A paragraph with fewer letters outside its links is a row of badges or a menu. */
const MIN_LETTERS = 8;
/** The headings after which no description follows, above all those of terraform-docs. */
const REFERENCE = /^(?:requirements|providers|modules|resources|inputs|outputs|usage|examples?|licen[cs]e)$/i;
/** Matches `![alt][label]`, also inside a link. The lexer leaves it as text if the label has no definition. */
const UNDEFINED_BADGE = /\[?!\[[^[\]]*\]\[[^[\]]*\](?:\]\[[^[\]]*\])?/g;
const ENTITIES: Record<string, string> = { amp: '&', lt: '<', gt: '>', quot: '"', '#39': "'", nbsp: ' ' };

/** Returns the first paragraph of prose as one line of plain text; an empty text when there is none. */
export function summarize(readme: string): string {
  const body = withoutFrontMatter(readme);
  const lexer = new Lexer();
  // Badges are often links by reference, whose definitions are at the end, and may be indented.
  for (const [, label = ''] of body.matchAll(/^[ \t]*\[([^\]\n]{1,200})\]:/gm))
    lexer.tokens.links[label.toLowerCase().replace(/\s+/g, ' ')] = { href: '' };
  for (const token of lexer.lex(body.slice(0, SEARCHED_LENGTH))) {
    if (token.type === 'heading' && REFERENCE.test(token.text.trim())) break;
    if (token.type !== 'paragraph') continue;
    const letters = textOf(token, false).match(/\p{L}/gu) ?? [];
    if (letters.length >= MIN_LETTERS) return shorten(textOf(token, true));
  }
  return '';
}

function textOf(token: Token, withLinks: boolean): string {
  if (token.type === 'image' || token.type === 'html' || (token.type === 'link' && !withLinks)) return '';
  if (token.type === 'br') return ' ';
  if ('tokens' in token && token.tokens) return token.tokens.map((inner) => textOf(inner, withLinks)).join('');
  const text: string = 'text' in token ? token.text : '';
  if (token.type === 'codespan') return text;
  return text
    .replace(UNDEFINED_BADGE, '')
    .replace(/&(amp|lt|gt|quot|#39|nbsp);/g, (entity, name) => ENTITIES[name] ?? entity);
}

function shorten(text: string): string {
  const line = text.replace(/[\s\p{Cc}\p{Bidi_Control}]+/gu, ' ').trim();
  const characters = [...line];
  if (characters.length <= MAX_LENGTH) return line;
  const start = characters.slice(0, MAX_LENGTH).join('');
  return `${start.replace(/ \S{0,30}$/, '')}…`;
}
