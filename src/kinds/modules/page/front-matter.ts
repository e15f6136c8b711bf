/** YAML between `---` lines, or TOML between `+++` lines. It begins with a key, which a horizontal rule and a heading do not. */
const FRONT_MATTER =
  /^\uFEFF?(---|\+\+\+)[ \t]*\r?\n(?=(?:(?:#.*)?\r?\n){0,20}["']?[\w.-]+["']? ?[:=])[\s\S]{0,20000}?\n(?:\1|\.\.\.)[ \t]*(?:\r?\n|$)/;

/** Removes the metadata for site generators from the top of a README. */
export function withoutFrontMatter(markdown: string): string {
  return markdown.replace(FRONT_MATTER, '');
}
