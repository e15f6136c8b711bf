const WORDS: Readonly<Record<string, string>> = {
  ENOENT: 'no such file or directory',
  EACCES: 'permission denied',
  EPERM: 'permission denied',
  EISDIR: 'it is a directory',
  ENOTDIR: 'a part of the path is not a directory',
  ELOOP: 'its links form a loop',
};

/** Says in words why a file cannot be read, followed by the code. */
export function describeFileError(code = 'unknown error'): string {
  return Object.hasOwn(WORDS, code) ? `${WORDS[code]} (${code})` : code;
}
