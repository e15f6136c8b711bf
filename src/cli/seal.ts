import { serverCommand } from './command.ts';

export const sealCommand = serverCommand<{ off?: true }>(
  'seal',
  'ask no registry any more: what is stored is all there is',
  'larder seal --server https://larder.corp.example',
  async (server, _args, { off }) => {
    const value = await server.json<{ sealed: boolean }>('/admin/seal', 'PUT', { sealed: !off });
    return { value, rows: [[value.sealed ? 'sealed: no registry is asked any more' : 'registries are asked again']] };
  },
).option('--off', 'ask registries again');
