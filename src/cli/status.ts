import { KIND_NAMES, PLURALS } from '../address/pattern.ts';
import type { Status } from '../doctor/status.ts';
import type { ServerOptions } from './admin-client.ts';
import { bytes, serverCommand } from './command.ts';

export const statusCommand = serverCommand<ServerOptions>(
  'status',
  'say how the mirror is',
  'larder status --server https://larder.corp.example',
  async (server, _args, options) => {
    const value = await server.json<Status>('/admin/status');
    const { sealed, warnings = [], unknown = [], registries, stored } = value;
    const limit = stored.limit === null ? '' : ` of ${bytes(stored.limit)}`;
    const known = KIND_NAMES.filter((kind) => stored[PLURALS[kind]] !== undefined); // the server may be older
    const counts = known
      .map((kind) => `${stored[PLURALS[kind]]} ${stored[PLURALS[kind]] === 1 ? kind : PLURALS[kind]}`)
      .join(', ');
    const withoutTrouble = options.server
      ? 'no trouble'
      : 'not checked; only the running mirror knows, so use --server';
    const rows = [
      ...warnings.map((warning) => ['warning', warning]),
      ['sealed', sealed ? 'yes' : 'no'],
      ['stored', unknown.includes('stored') ? 'not known' : `${counts}, ${bytes(stored.bytes)}${limit}`],
      ...registries.map(({ hostname, lastTrouble }) => {
        return [hostname, lastTrouble ? `${lastTrouble.at}: ${lastTrouble.message}` : withoutTrouble];
      }),
    ];
    return { value, rows };
  },
);
