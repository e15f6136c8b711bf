import { serverCommand } from '../command.ts';

export const rotateLinksCommand = serverCommand<{ revoke?: true }>(
  'rotate-links',
  {
    summary: 'Replace the key that signs download links.',
    examples: ['larder rotate-links --revoke'],
  },
  async (server, _args, { revoke }) => {
    const value = await server.json('/admin/links/rotate', 'POST', { revoke });
    return {
      value,
      rows: [[`download links have a new key; existing links ${revoke ? 'are refused' : 'work until they expire'}`]],
      isChanged: true,
    };
  },
).option('--revoke', 'refuse existing links at once, instead of letting them expire');
