import { LRUCache } from 'lru-cache';
import * as z from 'zod';
import type { Version } from '../../../address/version.ts';
import { within } from '../../../common/async.ts';
import { LarderError } from '../../../common/errors.ts';
import type { Infer } from '../../../schemas.ts';
import { selectFiles } from '../../../terraform/configuration.ts';
import type { Directory } from '../../../terraform/file-tree.ts';
import { CLI_NAMES, type CliName, type ConfigFile } from '../../../terraform/input.ts';
import type { Declarations } from '../../../terraform/modules/declarations.ts';
import { interfaceSchema, readInterface } from '../../../terraform/modules/module-interface.ts';
import { DEFAULT_HOSTS } from '../../../terraform/sources.ts';
import type { MirroredModule } from '../mirrored-module.ts';
import { readDirectory } from './package-directory.ts';
import { readmeSchema } from './readme.ts';

/** The deadline for parsing a whole directory, including the wait for a worker thread. */
const DEADLINE_MS = 25_000;
const FILE_DEADLINE_MS = 10_000;
/** How long a result with problems is cached. A file may have timed out only because the machine was busy. */
const KEEP_PROBLEMS_MS = 60_000;
/** The longest file of an example that is shown, in characters. */
const LONGEST_SHOWN = 256 * 1024;

export const contentsQuerySchema = z.object({
  address: z.string().describe('Of a module, with the hostname'),
  version: z.string(),
  directory: z.string().max(1_000).default('').describe('One of submodules or examples; by default the module itself'),
  client: z.enum(CLI_NAMES).optional().describe('The CLI as which to read a directory that has .tofu files'),
});
export type ContentsQuery = Infer<typeof contentsQuerySchema>;
type Selection = Pick<ContentsQuery, 'directory' | 'client'>;

export const contentsSchema = interfaceSchema.extend({
  directory: z.string(),
  client: z.enum(CLI_NAMES).optional().describe('The CLI as which it was read, if it has .tofu files'),
  ...readmeSchema.shape,
  files: z
    .array(z.object({ name: z.string(), text: z.string().optional().describe('Of an example, up to 256 KiB') }))
    .describe('The configuration files that the CLI reads'),
  submodules: z.array(z.string()).describe('Of the whole module, such as modules/endpoints'),
  examples: z.array(z.string()),
});
export type Contents = Infer<typeof contentsSchema>;

/** Parses a file in a worker thread. */
export type Parse = (file: ConfigFile, options: { signal: AbortSignal; timeoutMs: number }) => Promise<Declarations>;

/** Reads what the page of a module shows from its stored package, and keeps the last results. */
export class ModuleContents {
  private readonly known = new LRUCache<string, Contents, () => Promise<Contents>>({
    maxSize: 16 * 2 ** 20,
    sizeCalculation: (contents) => JSON.stringify(contents).length,
    ignoreFetchAbort: true,
    fetchMethod: async (_key, _old, { context: load, options }) => {
      const contents = await load();
      if (contents.problems.length > 0) options.ttl = KEEP_PROBLEMS_MS;
      return contents;
    },
  });

  constructor(private readonly parse: Parse) {}

  /** Fetches nothing. @throws NOT_FOUND also for a version that is not stored; STORAGE; a refusal of the policy */
  async read(module: MirroredModule, version: Version, selection: Selection): Promise<Contents> {
    const location = await module.locate(version);
    if ('elsewhere' in location || !location.sha256)
      throw new LarderError('NOT_FOUND', `${module.address} ${version} is not stored`, { hint: 'fetch it first' });
    const { sha256, subdir } = location;
    const load = (): Promise<Contents> => this.load(module, version, subdir, selection);
    const key = JSON.stringify([module.address.hostname, sha256, subdir, selection.directory, selection.client]);
    return this.known.forceFetch(key, { context: load });
  }

  private async load(
    module: MirroredModule,
    version: Version,
    subdir: string,
    selection: Selection,
  ): Promise<Contents> {
    const { directory } = selection;
    const file = await (await module.findVersion(version)).open();
    const found = await readDirectory(file, subdir, directory).finally(() => file.close());
    const { files, skipped, submodules, examples } = found;
    const isExample = examples.includes(directory);
    if (directory && !isExample && !submodules.includes(directory)) {
      const message = `${module.address} ${version} has no submodule or example ${JSON.stringify(directory)}`;
      throw new LarderError('NOT_FOUND', message);
    }

    const hasTofuFiles = [...files.keys()].some((name) => /\.tofu(?:\.json)?$/.test(name));
    const client = selection.client ?? chooseClient(module.address.hostname, files);
    const signal = AbortSignal.timeout(DEADLINE_MS);
    const reading = readInterface(files, client, (each) => this.parse(each, { signal, timeoutMs: FILE_DEADLINE_MS }));
    const declared = await within(DEADLINE_MS, reading, tooSlow);
    if (signal.aborted) throw tooSlow();
    if (skipped > 0) {
      const message = `only the first ${files.size} of its ${files.size + skipped} configuration files are read`;
      declared.problems.push({ file: directory || '.', message });
    }
    const show = ({ path, text, error }: ConfigFile): Contents['files'][number] => ({
      name: path.slice(path.lastIndexOf('/') + 1),
      text: isExample && error === undefined && text.length <= LONGEST_SHOWN ? text : undefined,
    });
    return {
      ...declared,
      ...(found.readme ?? { note: `This ${directory ? 'directory' : 'version'} has no README.md.` }),
      directory,
      client: hasTofuFiles ? client : undefined,
      files: selectFiles(files, client, false).map(show),
      submodules,
      examples,
    };
  }
}

/** Returns OpenTofu for its own registry, and for a directory in which Terraform would find nothing. */
function chooseClient(hostname: string, files: Directory): CliName {
  const isForOpenTofu = hostname === DEFAULT_HOSTS.opentofu || selectFiles(files, 'terraform', false).length === 0;
  return isForOpenTofu ? 'opentofu' : 'terraform';
}

function tooSlow(): LarderError {
  const message = `reading the files of the module takes more than ${DEADLINE_MS / 1_000} s`;
  return new LarderError('INVALID_REQUEST', message, { hint: 'try again when the mirror is less busy' });
}
