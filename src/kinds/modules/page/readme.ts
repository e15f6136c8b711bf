import * as z from 'zod';
import { decodeText } from '../../../common/text.ts';
import type { OpenFile } from '../../../storage/files.ts';
import { type Scan, scanPackage } from './scan-package.ts';

const LARGEST_BYTES = 512 * 1024;

/** Has either the text, or a note that says why there is none. */
export const readmeSchema = z.object({
  readme: z.string().optional().describe("The publisher's Markdown, not sanitized"),
  note: z.string().optional().describe('Why there is no README'),
});
export type Readme = z.infer<typeof readmeSchema>;

/** Reads a package as far as the README.md in one of its directories. @throws STORAGE */
export async function readReadme(file: OpenFile, subdir: string): Promise<Readme> {
  let found: Readme | undefined;
  const keep = (readme: Readme): void => {
    found ??= readme;
  };
  await scanPackage(file, subdir, {
    visit: (path, size) => (isReadme(path) ? receiveReadme(size, keep) : undefined),
    isDone: () => found !== undefined,
  });
  return found ?? { note: 'This version has no README.md.' };
}

export function isReadme(name: string): boolean {
  return name.toLowerCase() === 'readme.md';
}

/** The `Scan.visit` for a README: passes its text to `keep`, or a note if it is too large. @param size in bytes */
export function receiveReadme(size: number, keep: (readme: Readme) => void): ReturnType<Scan['visit']> {
  if (size <= LARGEST_BYTES) return (content) => keep({ readme: decodeText(content) });
  keep({ note: 'The README is too large to be shown.' });
}
