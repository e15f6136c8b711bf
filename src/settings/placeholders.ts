/** Finds variables that are written in a way that Larder does not replace. As a secret, such a text is easy to guess. */

/** `$NAME` of shells, `$(NAME)` of Kubernetes, and forms such as `${NAME:-default}` or `${ NAME }`. */
const PLACEHOLDER = /^\s*\$(?:([A-Za-z_]\w*)|\((\w+)\)|\{\s*(?:env[:.])?(\w+)[^}]*\})\s*$/;
const SECRET_SETTING = /(?:token|secret|password|key|keyId)$/i;
const PASSWORD_IN_URL = /^[\w+]+:\/\/[^/@:]*:([^/]*)@/;

/** Returns the name of the variable, if a text is nothing but a variable. */
export function findPlaceholder(text: string): string | undefined {
  return PLACEHOLDER.exec(text)?.slice(1).find(Boolean);
}

/**
 * Says what to write instead, if the secret in a setting is a variable that would stay as it is written.
 * @param key the last part of the setting's name
 */
export function explainPlaceholder(key: string, written: string): string | undefined {
  const secret = SECRET_SETTING.test(key) ? written : PASSWORD_IN_URL.exec(written)?.[1];
  const name = secret === undefined ? undefined : findPlaceholder(secret);
  if (name === undefined || secret?.includes(`\${${name}}`)) return undefined;
  const fix = `write \${${name}} to take it from the environment`;
  return `this text itself would be the secret; ${fix}. A secret that really begins with $ has to come from a variable or a file`;
}
