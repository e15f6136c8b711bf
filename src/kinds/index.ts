import * as z from 'zod';
import type { KindName } from '../address/pattern.ts';
import type { ReplacementUrl } from '../mirror/outer-blocks.ts';
import type { Config } from '../settings/schema.ts';
import type { Kind, KindClass, SharedParts } from './kind.ts';
import { moduleDetailsSchema } from './modules/details.ts';
import { Modules } from './modules/modules.ts';
import { providerDetailsSchema } from './providers/details.ts';
import { Providers } from './providers/providers.ts';
import { Repositories } from './repositories/repositories.ts';
import { toolDetailsSchema } from './tools/details.ts';
import { Tools } from './tools/tools.ts';

/** The kinds, in the order in which they are shown to users. */
export const KIND_CLASSES: readonly KindClass[] = Object.values({
  provider: Providers,
  module: Modules,
  repository: Repositories,
  tool: Tools,
} satisfies Record<KindName, KindClass>);

export function listReplacementUrls(config: Config, variables: NodeJS.ProcessEnv): ReplacementUrl[] {
  return KIND_CLASSES.flatMap((kind) => kind.listReplacementUrls?.(config, variables) ?? []);
}

export type Kinds = ReturnType<typeof createKinds>;

export function createKinds(parts: SharedParts) {
  const provider = new Providers(parts);
  const repository = new Repositories(parts);
  return {
    provider,
    module: new Modules(parts, repository),
    repository,
    tool: new Tools(parts, provider),
  } satisfies Record<KindName, Kind>;
}

/** What the page of a version shows. */
export const detailsSchema = z.union([providerDetailsSchema, moduleDetailsSchema, toolDetailsSchema]);
export type Details = z.infer<typeof detailsSchema>;
