import type { Command } from 'commander';
import type { Refreshed } from '../kinds/modules/own/refresh-route.ts';
import { serverCommand } from './command.ts';

export const refreshCommand: Command = serverCommand(
  'refresh [modules...]',
  'look for new tags of own modules now; a token with the role refresh is enough',
  'larder refresh platform/network/aws',
  async (server, modules) => {
    const query = new URLSearchParams(modules.map((module): [string, string] => ['module', module]));
    const value = await server.json<Refreshed>(`/admin/refresh?${query}`, 'POST', {});
    const { repositories, isDone } = value;
    const outcome = `${isDone ? 'fetched' : 'still fetching'} ${repositories} ${repositories === 1 ? 'repository' : 'repositories'}`;
    return { value, rows: [[outcome]], isChanged: true };
  },
);
