import type { StartedJob } from '../admin/jobs.ts';
import { LarderError } from '../errors.ts';
import { serverCommand } from './command.ts';
import { fitToServer } from './earlier-server.ts';
import { runJob } from './jobs.ts';
import { type NeedOptions, readNeeds, withNeeds } from './needs.ts';

export const warmCommand = withNeeds(
  serverCommand<NeedOptions & { detach?: true; server?: string }>(
    'warm [paths...]',
    'fetch what configurations, lock files and version files need, or what the options list',
    'larder warm ./infrastructure --platform linux_amd64 --platform darwin_arm64',
    async (server, paths, options) => {
      if (options.detach && !options.server)
        throw new LarderError('INVALID_REQUEST', '--detach needs --server, or the job would end with this command');
      const { needs, notes } = await fitToServer(server, await readNeeds(paths, options));
      if (!options.detach) return { ...(await runJob(server, '/admin/warm', needs)), notes };
      const value = await server.json<StartedJob>('/admin/warm', 'POST', needs);
      return { value, rows: [[value.job]], notes, isChanged: true };
    },
  ),
).option('--detach', 'print the ID of the job, and do not wait for it');
