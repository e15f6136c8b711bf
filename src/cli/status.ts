import type { Status } from '../operations/status.ts';
import { bytes, serverCommand } from './command.ts';

export const statusCommand = serverCommand(
  'status',
  'say how the mirror is',
  'larder status --server https://larder.corp.example',
  async (server) => {
    const value = await server.json<Status>('/admin/status');
    const { sealed, registries, stored } = value;
    const limit = stored.limit === null ? '' : ` of ${bytes(stored.limit)}`;
    const counts = `${stored.providers} providers, ${stored.modules} modules, ${stored.repositories} repositories`;
    const rows = [
      ['sealed', sealed ? 'yes' : 'no'],
      ['stored', `${counts}, ${bytes(stored.bytes)}${limit}`],
      ...registries.map(({ hostname, lastTrouble }) => {
        return [hostname, lastTrouble ? `${lastTrouble.at}: ${lastTrouble.message}` : 'no trouble'];
      }),
    ];
    return { value, rows };
  },
);
