import type { Command } from 'commander';
import { hasCode } from '../errors.ts';
import { describeReleases } from '../kinds/modules/own/describe-releases.ts';
import type { Refreshed } from '../kinds/modules/own/refresh-route.ts';
import { type Report, serverCommand } from './command.ts';

export const refreshCommand: Command = serverCommand(
  'refresh [modules...]',
  'look for new tags of own modules now; a token with the role refresh is enough',
  'larder refresh platform/network/aws',
  (server, modules) => {
    const query = new URLSearchParams(modules.map((module): [string, string] => ['module', module]));
    const answer = server.json<Refreshed>(`/admin/refresh?${query}`, 'POST', {});
    return answer.then((value) => reportRefreshed(value, modules.length > 0), reportMissingTag);
  },
);

/** Unless modules were named, it describes only those with a version that clients do not get. */
function reportRefreshed(value: Refreshed, areNamed: boolean): Report {
  const { repositories, isDone, modules = [], warnings = [] } = value;
  const outcome = `${isDone ? 'fetched' : 'still fetching'} ${repositories} ${repositories === 1 ? 'repository' : 'repositories'}`;
  const shown = modules.filter(({ held, refusal }) => areNamed || held.length > 0 || refusal);
  const notes = [...shown.map(describeReleases), ...warnings];
  return { value, rows: [[outcome]], notes, isBad: warnings.length > 0, isChanged: true };
}

/** The API answers 404 for a module without a tag, so that a pipeline fails. The command has its answer: bad news. */
function reportMissingTag(error: Error): Report {
  if (!hasCode(error, 'NOT_FOUND') || !error.message.includes(' has no tag ')) throw error;
  const note = `${error.message}; push such a tag, or correct the setting tag`;
  return { value: { failure: error.message }, rows: [], notes: [note], isBad: true, isChanged: false };
}
