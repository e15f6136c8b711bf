import { Option } from 'commander';
import type { SealStatus } from '../policy/seal.ts';
import { serverCommand } from './command.ts';

export const sealCommand = serverCommand<{ off?: true; status?: true }>(
  'seal',
  'ask no registry any more: what is stored is all there is',
  'larder seal --server https://larder.corp.example',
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
