import type { Response } from 'express';
import { type Archive, Module, Provider, parseArchiveName } from '../address/address.ts';
import { LarderError } from '../errors.ts';
import type { MirroredModule } from './modules/mirrored-module.ts';
import type { MirroredProvider } from './providers/mirrored-provider.ts';

export type ProviderParams = { hostname: string; namespace: string; type: string };
export type ModuleParams = { hostname: string; namespace: string; name: string; system: string };
export type WithVersion = { version: string };
export type WithFile = { file: string };

/** Opens a provider or a module for the client of a request. @throws a refusal of the policy */
export type OpenProvider = (res: Response, provider: Provider) => Promise<MirroredProvider>;
export type OpenModule = (res: Response, module: Module) => Promise<MirroredModule>;

/** @throws INVALID_ADDRESS */
export function providerIn({ hostname, namespace, type }: ProviderParams): Provider {
  return Provider.parse(hostname, namespace, type);
}

/** @throws INVALID_ADDRESS */
export function moduleIn({ hostname, namespace, name, system }: ModuleParams): Module {
  return Module.parse(hostname, namespace, name, system);
}

/** @throws INVALID_ADDRESS, or NOT_FOUND when the file is no archive of the provider */
export function archiveIn(params: ProviderParams & WithFile): Archive {
  const provider = providerIn(params);
  const archive = parseArchiveName(provider, params.file);
  if (archive) return archive;
  throw new LarderError('NOT_FOUND', `${params.file} is not an archive of ${provider}`);
}
