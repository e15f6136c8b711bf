import { serverCommand } from './command.ts';

export const rotateLinksCommand = serverCommand<{ revoke?: true }>(
  'rotate-links',
  'use a new key for download links',
  'larder rotate-links --revoke',
  async (server, _args, { revoke }) => {
    const value = await server.json('/admin/links/rotate', 'POST', { revoke });
    return {
      value,
      rows: [[`links have a new key; earlier ones ${revoke ? 'are refused' : 'work until they expire'}`]],
      isChanged: true,
    };
  },
).option('--revoke', 'refuse earlier links, instead of letting them expire');
