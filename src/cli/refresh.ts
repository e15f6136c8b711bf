import type { Command } from 'commander';
import { describeReleases } from '../kinds/modules/own/describe-releases.ts';
import type { Refreshed } from '../kinds/modules/own/refresh-route.ts';
import { type Report, serverCommand } from './command.ts';

export const refreshCommand: Command = serverCommand(
  'refresh [modules...]',
  'look for new tags of own modules now; a token with the role refresh is enough',
  'larder refresh platform/network/aws',
  async (server, modules) => {
    const query = new URLSearchParams(modules.map((module): [string, string] => ['module', module]));
    const answer = await server.json<Refreshed>(`/admin/refresh?${query}`, 'POST', {});
    return reportRefreshed(answer, modules.length > 0);
  },
);

/** Reports each module that the user has named. If none was named, reports the modules with a held or refused version. */
function reportRefreshed(value: Refreshed, areNamed: boolean): Report {
  const { repositories, isDone, modules = [], warnings = [] } = value;
  const outcome = `${isDone ? 'fetched' : 'still fetching'} ${repositories} ${repositories === 1 ? 'repository' : 'repositories'}`;
  const shown = modules.filter(({ held, refusal }) => areNamed || held.length > 0 || refusal);
  const notes = [...shown.map(describeReleases), ...warnings];
  return { value, rows: [[outcome]], notes, isBad: warnings.length > 0, isChanged: true };
}
