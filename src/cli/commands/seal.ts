import { Option } from 'commander';
import type { JobSummary } from '../../jobs/jobs.ts';
import type { SealStatus } from '../../policy/rules/seal.ts';
import type { Server, ServerOptions } from '../client/admin-client.ts';
import { type Report, serverCommand } from '../command.ts';

export const sealCommand = serverCommand<{ off?: true; status?: true }>(
  'seal',
  {
    summary: 'Stop all requests to registries, and serve only from the cache.',
    details: 'Run larder gaps first to see what would be missing. Undo it with larder unseal.',
    examples: ['larder seal', 'larder seal --status'],
    exitsWith1: 'with --status, the mirror is not sealed',
  },
  async (server, _args, { off, status, ...options }) => {
    if (!status) return setSeal(server, !off, options);
    const value = await server.json<SealStatus>('/admin/seal');
    return { value, rows: [[value.sealed ? 'sealed' : 'not sealed']], isBad: !value.sealed };
  },
)
  .addOption(new Option('--off').hideHelp())
  .addOption(new Option('--status', 'only show whether the mirror is sealed').conflicts('off'));

export const unsealCommand = serverCommand(
  'unseal',
  { summary: 'Let a sealed mirror send requests to registries again.', examples: ['larder unseal'] },
  (server, _args, options) => setSeal(server, false, options),
);

const OUTCOMES = {
  mirror: {
    sealed: 'sealed: the mirror serves only from its cache',
    unsealed: 'unsealed: the mirror sends requests to registries again',
  },
  store: {
    sealed: 'sealed: the store gets nothing more from registries',
    unsealed: 'unsealed: the store gets releases from registries again',
  },
};

async function setSeal(server: Server, sealed: boolean, options: ServerOptions): Promise<Report> {
  const value = await server.json<SealStatus>('/admin/seal', 'PUT', { sealed });
  const outcome = OUTCOMES[options.server ? 'mirror' : 'store'][value.sealed ? 'sealed' : 'unsealed'];
  return { value, rows: [[outcome]], notes: sealed ? await noteRunningJobs(server) : [], isChanged: true };
}

async function noteRunningJobs(server: Server): Promise<string[]> {
  const jobs = await server.json<JobSummary[]>('/admin/jobs').catch(() => []); // the seal is set all the same
  return jobs
    .filter(({ operation, state }) => operation === 'warm' && state === 'running')
    .map(({ id }) => `a warm job is still running, and can start no further download; see larder jobs ${id} --wait`);
}
