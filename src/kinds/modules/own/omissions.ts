/**
 * The paths that an own module names and its package lacks. They are listed in a file of the package, so the list is
 * true of the stored bytes whatever the settings are now, and it goes along through chains and exports.
 */
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as z from 'zod';
import { parseDisposable } from '../../../common/json.ts';
import type { OpenFile } from '../../../storage/files.ts';
import { scanPackage } from '../page/scan-package.ts';

export const OMISSIONS_FILE = '.larder-omissions.json';
const MAX_BYTES = 4 * 2 ** 20;
const MAX_SHOWN = 20;

const omissionSchema = z.object({
  /** Where the path is named; not set for a path of the setting `include`. */
  file: z.string().optional(),
  line: z.number().optional(),
  /** Relative to the root of the repository. */
  path: z.string(),
  reason: z.enum(['missing', 'outside', 'top', 'computed']),
});
export type Omission = z.infer<typeof omissionSchema>;
export type Reason = Omission['reason'];

const REMEDY = "add what the module reads to the namespace's setting include";
const EXPLANATIONS: Record<Reason, (path: string) => string> = {
  missing: (path) => `${path}, which the commit does not have`,
  outside: () => 'a path outside the repository',
  top: () => `the whole repository, which is not packed; ${REMEDY}`,
  computed: (path) => `a computed path in ${path || 'the repository'}, which cannot be followed; ${REMEDY}`,
};

/** Returns the rest of a sentence that begins with the place of the omission. */
export function describeOmission({ path, reason }: Omission): string {
  return `names ${EXPLANATIONS[reason](path)}`;
}

/** Returns undefined for a list that is too large or damaged. */
export function parseOmissions(text: string): Omission[] | undefined {
  return text.length > MAX_BYTES ? undefined : parseDisposable(z.array(omissionSchema), text);
}

/** Returns sentences for the log and for the page of the version. */
export function describeOmissions(omissions: readonly Omission[]): string[] {
  const shown = omissions.slice(0, MAX_SHOWN).map((omission) => {
    const { file, line } = omission;
    return `${file ? `${file}:${line}` : 'the setting include'} ${describeOmission(omission)}`;
  });
  const more = omissions.length - shown.length;
  return more > 0
    ? [...shown, `${OMISSIONS_FILE} in the package lists ${more} more paths that the package lacks`]
    : shown;
}

/** Writes the list to the top of a checkout, and returns its path there. */
export async function writeOmissions(checkout: string, omissions: readonly Omission[]): Promise<string> {
  await rm(join(checkout, OMISSIONS_FILE), { recursive: true, force: true }); // the repository may have a link with this name
  await writeFile(join(checkout, OMISSIONS_FILE), `${JSON.stringify(omissions, undefined, 2)}\n`, { flag: 'wx' });
  return OMISSIONS_FILE;
}

/** Describes the list of a stored package. @throws STORAGE */
export async function readOmissions(open: () => Promise<OpenFile>): Promise<string[]> {
  let described: string[] = [];
  let isPast = false;
  const visit = (path: string, size: number): ((content: Buffer) => void) | undefined => {
    isPast ||= path > OMISSIONS_FILE; // the files of a package are sorted
    if (path !== OMISSIONS_FILE) return undefined;
    described = [`${OMISSIONS_FILE} in the package lists paths that the package lacks, and cannot be shown`];
    if (size > MAX_BYTES) return undefined;
    return (content) => {
      const omissions = parseOmissions(content.toString());
      if (omissions) described = describeOmissions(omissions);
    };
  };
  const file = await open();
  await scanPackage(file, '', { visit, isDone: () => isPast }).finally(() => file.close());
  return described;
}
