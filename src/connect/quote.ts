/**
 * Returns an expression for PowerShell, in ASCII. PowerShell ends a string at a typographic quotation mark too, and
 * Windows PowerShell may decode a download so that any other character becomes one.
 */
export function quoteForPowerShell(text: string): string {
  const quoted = `'${text.replaceAll("'", "''")}'`;
  const ascii = quoted.replace(/[^\n -~]/g, (character) => `' + [char]${character.charCodeAt(0)} + '`);
  return ascii === quoted ? quoted : `(${ascii})`;
}

/** Like `quoteForPowerShell`, but leaves a plain URL as it is. */
export function wordForPowerShell(text: string): string {
  return /^https?:[\w:./-]+$/.test(text) ? text : quoteForPowerShell(text);
}
