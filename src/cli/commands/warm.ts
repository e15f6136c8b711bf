import { parsePlatform } from '../../address/address.ts';
import type { StartedJob } from '../../admin/jobs.ts';
import { LarderError } from '../../common/errors.ts';
import { type NeedOptions, type NeedsRequest, readNeeds, withNeeds } from '../arguments/needs.ts';
import type { ServerOptions } from '../client/admin-client.ts';
import { fitToServer } from '../client/earlier-server.ts';
import { serverCommand } from '../command.ts';
import { runJob } from './jobs.ts';

type WarmOptions = NeedOptions & { readonly detach?: true };

export const warmCommand = withNeeds(
  serverCommand<WarmOptions, NeedsRequest>(
    'warm [paths...]',
    {
      summary: 'Download what your projects need into the cache.',
      details:
        'Larder reads configurations, lock files and version files, and fetches the providers, modules and tools that they name.',
      arguments: { paths: 'directories or files to read, or - for standard input; by default the current directory' },
      examples: [
        'larder warm ./infrastructure --platform linux_amd64 --platform darwin_arm64',
        "larder warm --provider 'hashicorp/aws ~> 5.0' --detach",
      ],
      exitsWith1: 'an item failed, a file could not be checked, or the job was cancelled',
      role: 'warm',
      prepare: readRequest,
    },
    async (server, request, options) => {
      const { needs, notes } = await fitToServer(server, request);
      if (!options.detach) return { ...(await runJob(server, '/admin/warm', needs, options)), notes };
      const value = await server.json<StartedJob>('/admin/warm', 'POST', needs);
      notes.push(...(value.warnings ?? []));
      if (process.stdout.isTTY) notes.push(`to follow the job, run larder jobs ${value.job} --wait`);
      return { value, rows: [[value.job]], notes, isChanged: true };
    },
  ),
).option('--detach', 'start the job, print its ID and return; follow it with larder jobs');

/** @throws INVALID_REQUEST, INVALID_ADDRESS */
async function readRequest(paths: string[], options: WarmOptions & ServerOptions): Promise<NeedsRequest> {
  if (options.detach && !options.server)
    throw new LarderError(
      'INVALID_REQUEST',
      '--detach needs a running mirror, or the job would end with this command',
      {
        hint: 'add --server, or run larder login',
      },
    );
  for (const platform of options.platform ?? []) parsePlatform(platform);
  return readNeeds(paths, options);
}
