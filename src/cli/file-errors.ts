const WORDS: Readonly<Record<string, string>> = {
  ENOENT: 'no such file or directory',
  EACCES: 'permission denied',
  EPERM: 'permission denied',
  EISDIR: 'it is a directory',
  ENOTDIR: 'a part of the path is not a directory',
  ENOSPC: 'the disk is full',
  EROFS: 'the file system is read-only',
  EEXIST: 'it already exists',
  ELOOP: 'its links form a loop',
};

/** Says in words why a file cannot be read or written, followed by the code. */
export function describeFileError(code = 'unknown error'): string {
  return Object.hasOwn(WORDS, code) ? `${WORDS[code]} (${code})` : code;
}
