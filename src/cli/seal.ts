import { Option } from 'commander';
import type { SealStatus } from '../policy/seal.ts';
import { serverCommand } from './command.ts';

export const sealCommand = serverCommand<{ off?: true; status?: true }>(
  'seal',
  {
    summary: 'Stop all requests to registries, and serve only from the cache.',
    details: 'Run larder gaps first to see what would be missing. Undo it with larder unseal.',
    examples: ['larder seal', 'larder seal --status'],
    exitsWith1: 'with --status, the mirror is not sealed',
  },
  async (server, _args, { off, status }) => {
    if (status) {
      const value = await server.json<SealStatus>('/admin/seal');
      return { value, rows: [[value.sealed ? 'sealed' : 'not sealed']], isBad: !value.sealed };
    }
    const value = await server.json<SealStatus>('/admin/seal', 'PUT', { sealed: !off });
    const outcome = value.sealed ? 'sealed: no registry is asked any more' : 'registries are asked again';
    return { value, rows: [[outcome]], isChanged: true };
  },
)
  .option('--off', 'ask registries again')
  .addOption(new Option('--status', 'change nothing; exit with 1 unless the mirror is sealed').conflicts('off'));
