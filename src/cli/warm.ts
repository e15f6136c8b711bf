import type { StartedJob } from '../admin/jobs.ts';
import { LarderError } from '../errors.ts';
import { serverCommand } from './command.ts';
import { fitToServer } from './earlier-server.ts';
import { runJob } from './jobs.ts';
import { type NeedOptions, readNeeds, withNeeds } from './needs.ts';

export const warmCommand = withNeeds(
  serverCommand<NeedOptions & { detach?: true }>(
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
    },
    async (server, paths, options) => {
      if (options.detach && !options.server)
        throw new LarderError('INVALID_REQUEST', '--detach needs --server, or the job would end with this command');
      const { needs, notes } = await fitToServer(server, await readNeeds(paths, options));
      if (!options.detach) return { ...(await runJob(server, '/admin/warm', needs, options)), notes };
      const value = await server.json<StartedJob>('/admin/warm', 'POST', needs);
      if (process.stdout.isTTY) notes.push(`to follow the job, run larder jobs ${value.job} --wait`);
      return { value, rows: [[value.job]], notes, isChanged: true };
    },
  ),
).option('--detach', 'start the job, print its ID and return; follow it with larder jobs');
