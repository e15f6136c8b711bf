import { LarderError } from '../../../common/errors.ts';
import { OPERATOR } from '../../../policy/identity/client.ts';
import type { SharedParts } from '../../kind.ts';
import { packagePath } from '../layout.ts';
import type { Modules } from '../modules.ts';
import { ModuleContents, type Parse } from './contents.ts';
import { type Described, DescriptionIndex } from './description-index.ts';
import { readReadme } from './readme.ts';

interface PageParts extends Pick<SharedParts, 'views' | 'files' | 'logger' | 'confirmPackage'> {
  readonly modules: Modules;
  readonly parse: Parse;
  /** Finds the description in a README, in a worker thread. */
  readonly summarize: (readme: string) => Promise<string>;
}

/** What the web UI reads from the stored packages of modules. */
export interface ModulePages {
  readonly contents: ModuleContents;
  readonly descriptions: DescriptionIndex;
}

export function createModulePages(parts: PageParts): ModulePages {
  return {
    contents: new ModuleContents(parts.parse),
    descriptions: new DescriptionIndex(parts.files, (module) => describeStored(parts, module), parts.logger),
  };
}

/**
 * Reads the description of a module from its stored package. Calls no registry, and does not count as a use, which would
 * keep the package from being evicted.
 * @throws SEALED or NOT_FOUND when the package is gone; STORAGE
 */
async function describeStored(parts: PageParts, { address, version }: Described): Promise<string> {
  const { modules, views, files, summarize } = parts;
  const module = modules.versioned.open(address, { ...views.sealedFor(OPERATOR), client: undefined });
  const location = await module.locate(version);
  if ('elsewhere' in location) return '';
  const path = packagePath(module.address.hostname, location.package);
  if (!views.forMaintenance().isSealed()) await parts.confirmPackage(path);
  const file = await files.open(path);
  if (!file) throw new LarderError('NOT_FOUND', `the package of ${address} ${version} is no longer stored`);
  const { readme } = await readReadme(file, location.subdir).finally(() => file.close());
  return readme ? summarize(readme) : '';
}
