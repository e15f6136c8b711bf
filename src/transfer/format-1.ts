/** What providers and modules had in common in 0.1, whose exports `import` still reads. */
import * as z from 'zod';

/** What a file was like when it was verified. `providers mirror` of the CLIs writes hashes only. */
export const claimSchema = z
  .object({
    sha256: z.string().regex(/^[0-9a-f]{64}$/),
    url: z.string(),
    h1: z.string(),
    size: z.number(),
    mtime: z.number(),
  })
  .partial();
export type Claim = z.infer<typeof claimSchema>;

/** Returns a path with its hostname in punycode. 0.1 wrote it in Unicode. */
export function currentPath(path: string): string {
  const [root, hostname, ...rest] = path.split('/');
  return [root, URL.parse(`https://${hostname}`)?.host ?? hostname, ...rest].join('/');
}

/** Returns the path that a file has in an export of today. */
export function upgradeExportedPath(path: string): string {
  return /^(?:providers|modules)\//.test(path) ? currentPath(path).replace(/^providers\//, '') : path;
}
