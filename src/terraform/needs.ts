/** The request of `warm` and `gaps`, and the parts that their responses share. */
import * as z from 'zod';
import { parsePlatform } from '../address/address.ts';
import type { KindName, PLURALS } from '../address/pattern.ts';
import { type Infer, kind } from '../schemas.ts';
import { CLI_NAMES, cliNameSchema, problemSchema } from './input.ts';

export const platformSchema = z.string().transform(parsePlatform).describe('Such as linux_amd64');

const path = z.string().max(4_096);
const text = z.string().max(2_000);

export const ENTRY_FORMS = 'write an item as text, or with source and version';

/** An item of a list, in a request or in a warm list. It becomes `SOURCE` or `SOURCE CONSTRAINTS`. */
export const entrySchema = z.union(
  [
    text,
    z
      .strictObject({ source: text, version: text.default('') })
      .transform(({ source, version }) => `${source} ${version}`),
  ],
  ENTRY_FORMS,
);

/** As in a warm list, a single item needs no brackets, and a field without a value is an empty list. */
function toList(value: unknown): unknown[] {
  return [value ?? []].flat();
}

const entries = z.preprocess(toList, z.array(entrySchema)).optional();

const fileSchema = z.strictObject({
  path,
  text: z.string(),
  link: path.optional().describe('Of a link to a directory: the real path of that directory'),
  error: z.string().optional().describe('Why the sender could not read the file'),
});

/** A field of a request, and a section of a warm list, that names something to fetch. A repository is named as a module. */
export type ListKind = (typeof PLURALS)[Exclude<KindName, 'repository'>] | 'clis';

const lists = {
  providers: entries.describe('SOURCE or SOURCE CONSTRAINTS, such as "hashicorp/aws ~> 5.0"'),
  modules: entries.describe('Such as "terraform-aws-modules/vpc/aws 5.1.0"'),
  clis: entries.describe('Such as "terraform 1.11.4" or "tofu ~> 1.12.0"'),
  tools: entries.describe('Such as "terragrunt 1.0.6" or "OWNER/REPO ~> 1.0"'),
} satisfies Record<ListKind, unknown>;
export const LIST_KINDS = Object.keys(lists) as readonly ListKind[];

/** What to fetch or check: configuration files, and explicit lists of providers, modules, CLIs and tools. */
export const needsSchema = z.strictObject({
  files: z.array(fileSchema).max(100_000).optional(),
  ...lists,
  platforms: z.preprocess(toList, z.array(platformSchema).max(100)).optional(),
  ownPlatform: platformSchema.optional().describe('Counts when neither platforms nor warm.platforms names one'),
  client: cliNameSchema
    .optional()
    .describe('Decides what hashicorp/aws means. By default the settings or the files tell, or else both are covered'),
});
export type Needs = Infer<typeof needsSchema>;

export const NEEDS_EXAMPLE =
  'send a body such as {"providers": ["hashicorp/aws ~> 5.0"], "platforms": ["linux_amd64"]}';

/** The clients and platforms for which a plan holds, and what the plan could not check. */
export const coverageSchema = z.object({
  clients: z.array(z.enum(CLI_NAMES)),
  platforms: z.array(z.string()),
  problems: z.array(problemSchema).describe('What may hold a need and was not checked'),
  notes: z.array(z.string()).describe('Remarks that are not failures'),
});
export type Coverage = Infer<typeof coverageSchema>;

/** What an item is. Programs read these fields; the item's name is for people. */
const subjectSchema = z.object({
  kind,
  address: z.string(),
  version: z.string().optional().describe('Absent for a git repository, and when no version could be chosen'),
  constraints: z.array(z.string()).optional().describe('When no version could be chosen: what it has to satisfy'),
  ref: z.string().optional().describe('Of a git repository: the tag, branch or commit'),
  platform: z.string().optional(),
  lockFile: z.string().optional().describe('The lock file whose hashes do not fit the stored archive'),
});
export type ItemSubject = Infer<typeof subjectSchema>;

/** One thing that clients download. */
export const itemSchema = z.object({
  item: z.string().describe('The name of the item, such as "registry.terraform.io/hashicorp/aws 5.1.0 linux_amd64"'),
  subject: subjectSchema,
});
export type NamedItem = Infer<typeof itemSchema>;

export function nameItem(subject: ItemSubject): NamedItem {
  const { address, version, constraints = [], ref, platform, lockFile } = subject;
  const words = [address, version, ...constraints, ref, platform, lockFile && `in ${lockFile}`];
  return { item: words.filter(Boolean).join(' '), subject };
}
