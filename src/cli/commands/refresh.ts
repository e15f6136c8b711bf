import type { Command } from 'commander';
import { describeReleases } from '../../kinds/modules/own/describe-releases.ts';
import type { Refreshed } from '../../kinds/modules/own/refresh-route.ts';
import { type Report, serverCommand } from '../command.ts';

export const refreshCommand: Command = serverCommand(
  'refresh [modules...]',
  {
    summary: 'Look for new git tags of your own modules now.',
    arguments: { modules: 'such as platform/network/aws; by default all of your own modules' },
    examples: ['larder refresh platform/network/aws'],
    exitsWith1: 'there is a warning, for example about a tag that cannot be used',
    role: 'refresh',
  },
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
