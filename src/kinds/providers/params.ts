import type { Response } from 'express';
import { Provider } from '../../address/address.ts';
import { type Archive, identifyProgram, type Program, parseArchiveName } from '../../address/archive.ts';
import { LarderError } from '../../common/errors.ts';
import type { WithFile } from '../../http/open.ts';
import type { MirroredProvider } from './mirrored-provider.ts';

export type ProviderParams = { hostname: string; namespace: string; type: string };

/** Opens a provider or a CLI for the client of a request. @throws a refusal of the policy */
export type OpenProvider = (res: Response, program: Program) => Promise<MirroredProvider>;

/** Reads the address in a URL. @throws INVALID_ADDRESS */
export function programIn({ hostname, namespace, type }: ProviderParams): Program {
  return identifyProgram(Provider.parse(hostname, namespace, type));
}

/** Reads the address and the file in a URL. @throws INVALID_ADDRESS, or NOT_FOUND when the file is no archive of it */
export function archiveIn(params: ProviderParams & WithFile): Archive {
  const program = programIn(params);
  const archive = parseArchiveName(program, params.file);
  if (archive) return archive;
  throw new LarderError('NOT_FOUND', `${params.file} is not an archive of ${program}`);
}
