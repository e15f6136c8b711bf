import { serverCommand } from './command.ts';
import { runJob } from './jobs.ts';
import { type NeedOptions, readNeeds, withNeeds } from './needs.ts';

export const warmCommand = withNeeds(
  serverCommand<NeedOptions>(
    'warm [paths...]',
    'fetch what configurations and lock files need, or what the options list',
    'larder warm ./infrastructure --platform linux_amd64 --platform darwin_arm64',
    async (server, paths, options) => runJob(server, '/admin/warm', await readNeeds(paths, options)),
  ),
);
