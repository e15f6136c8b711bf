import { getSystemErrorMap } from 'node:util';

/** Says in words why a file cannot be read or written, followed by the code. */
export function describeFileError(code = 'unknown error'): string {
  const words = new Map(getSystemErrorMap().values()).get(code);
  return words ? `${words} (${code})` : code;
}
