import type { Resumed } from '../../admin/status.ts';
import { serverCommand } from '../command.ts';

export const resumeCommand = serverCommand(
  'resume [hosts...]',
  {
    summary: 'End the pauses that upstream hosts have asked for.',
    arguments: { hosts: 'as larder status names them; by default all hosts' },
    examples: ['larder resume api.github.com'],
  },
  async (server, names) => {
    const hosts = names.map((name) => name.replace(/^https?:\/\//i, '').replace(/\/.*/, ''));
    const value = await server.json<Resumed>('/admin/resume', 'POST', { hosts });
    const rows = value.ended.map(({ message }) => ['ended', message]);
    const none = `no pause is running${hosts.length > 0 ? ` for ${hosts.join(', ')}; larder status shows the pauses` : ''}`;
    return { value, rows: rows.length > 0 ? rows : [[none]], isChanged: rows.length > 0 };
  },
);
