/**
 * Turns a text in which `*` stands for any characters into the source of a regular expression. A match takes linear
 * time, however many stars there are. Put it behind a `^`, with no capturing group before it.
 * @param any matches one character of those that a `*` stands for
 * @param toSource converts the text between two stars
 */
export function wildcardSource(text: string, any = '.', toSource = escapeRegExp): string {
  const [first = '', ...rest] = text.split(/\*+/).map((literal) => toSource(literal));
  const last = rest.pop();
  // The first occurrence of an inner text is as good as any later one. A lookahead keeps the engine from trying those.
  const inner = rest.map((literal, index) => `(?:(?=(${any}*?${literal}))\\${index + 1})`);
  return last === undefined ? first : `${first}${inner.join('')}${any}*${last}`;
}

export function escapeRegExp(text: string): string {
  return text.replace(/[.*+?^${}()|[\]\\]/g, '\\$&');
}
