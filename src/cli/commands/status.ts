import { KIND_NAMES, PLURALS } from '../../address/pattern.ts';
import type { Status } from '../../doctor/status.ts';
import type { ServerOptions } from '../client/admin-client.ts';
import { bytes, serverCommand } from '../command.ts';

export const statusCommand = serverCommand<ServerOptions>(
  'status',
  {
    summary: 'Show the state of the cache and of each upstream host.',
    examples: ['larder status --server https://larder.corp.example'],
  },
  async (server, _args, options) => {
    const value = await server.json<Status>('/admin/status');
    const { sealed, warnings = [], unknown = [], registries, otherHosts = [], stored, store = {} } = value;
    const limit = stored.limit === null ? '' : ` of ${bytes(stored.limit)}`;
    const describeTrouble = ({ lastTrouble, isAsked }: Status['registries'][number]): string => {
      if (lastTrouble) return `last trouble at ${lastTrouble.at}: ${lastTrouble.message}`;
      if (!options.server) return 'not checked; only the running mirror knows, so use --server';
      return isAsked === false ? 'not asked since the start; larder doctor checks it' : 'no trouble';
    };
    const rows = [
      ...warnings.map((warning) => ['warning', warning]),
      ['sealed', sealed ? 'yes' : 'no'],
      [
        'stored',
        unknown.includes('stored') ? 'not known' : `${describeCounts(stored)}, ${bytes(stored.bytes)}${limit}`,
      ],
      ...(value.redis ? [['Redis', `in use: ${value.redis}`]] : []),
      ...registries.map((host) => [host.hostname, describeTrouble(host)]),
      ...otherHosts.map((host) => [`${host.hostname} (${host.serves})`, describeTrouble(host)]),
      ...(store.id ? [['store ID', store.id]] : []),
    ];
    return { value, rows, isChanged: false };
  },
);

/** An older server leaves out the counts that it does not know. */
function describeCounts(stored: Status['stored']): string {
  const counts = { ...stored, providers: stored.providers - (stored.clis ?? 0), ...stored.names };
  const describe = (count: number | undefined, one: string, several: string): string[] =>
    count === undefined ? [] : [`${count} ${count === 1 ? one : several}`];
  const ofKinds = KIND_NAMES.flatMap((kind) => describe(counts[PLURALS[kind]], kind, PLURALS[kind]));
  return [...ofKinds, ...describe(stored.clis, 'CLI', 'CLIs')].join(', ');
}
