import type { Response } from 'express';
import { type Archive, Provider, parseArchiveName } from '../../address/address.ts';
import { LarderError } from '../../errors.ts';
import type { WithFile } from '../../http/open.ts';
import type { MirroredProvider } from './mirrored-provider.ts';

export type ProviderParams = { hostname: string; namespace: string; type: string };

/** Opens a provider for the client of a request. @throws a refusal of the policy */
export type OpenProvider = (res: Response, provider: Provider) => Promise<MirroredProvider>;

/** @throws INVALID_ADDRESS */
export function providerIn({ hostname, namespace, type }: ProviderParams): Provider {
  return Provider.parse(hostname, namespace, type);
}

/** @throws INVALID_ADDRESS, or NOT_FOUND when the file is no archive of the provider */
export function archiveIn(params: ProviderParams & WithFile): Archive {
  const provider = providerIn(params);
  const archive = parseArchiveName(provider, params.file);
  if (archive) return archive;
  throw new LarderError('NOT_FOUND', `${params.file} is not an archive of ${provider}`);
}
