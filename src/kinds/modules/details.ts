import { LRUCache } from 'lru-cache';
import * as z from 'zod';
import type { OpenFile } from '../../storage/files.ts';
import { type Readme, readmeSchema, readReadme } from './page/readme.ts';

export const moduleDetailsSchema = z.object({
  kind: z.literal('module'),
  sha256: z.string().optional().describe('Of the package, once it is stored'),
  commit: z.string().optional().describe('The commit that the version is made from, if its source names one'),
  ref: z.string().optional().describe('The tag or branch that the version is made from, if its source names no commit'),
  repository: z.string().optional().describe('The web page of its git repository: an HTTPS URL without credentials'),
  warnings: z
    .array(z.string())
    .optional()
    .describe('The tags of an own module that disagree with that commit, and the paths that its package lacks'),
  isElsewhere: z.literal(true).optional().describe('Set when its source cannot be mirrored'),
  ...readmeSchema.shape,
});
export type ModuleDetails = z.infer<typeof moduleDetailsSchema>;

/** Reads the READMEs of stored packages, and keeps the last ones. */
export class Readmes {
  /** By the SHA-256 of the package and the directory in it. */
  private readonly known = new LRUCache<string, Readme>({ max: 32 });

  async read(sha256: string, subdir: string, open: () => Promise<OpenFile>): Promise<Readme> {
    const key = `${sha256} ${subdir}`;
    let readme = this.known.get(key);
    if (!readme) {
      const file = await open();
      readme = await readReadme(file, subdir).finally(() => file.close());
      this.known.set(key, readme);
    }
    return readme;
  }
}
