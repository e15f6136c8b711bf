import { serverCommand } from './command.ts';

export const pinCommand = serverCommand<{ remove?: true }>(
  'pin [patterns...]',
  'keep what fits, whatever limits.disk says; without patterns, list those in use',
  "larder pin 'registry.terraform.io/hashicorp/aws ~> 5.0'",
  async (server, patterns, { remove }) => {
    const method = patterns.length === 0 ? undefined : remove ? 'DELETE' : 'PUT';
    const value = await server.json<{ patterns: string[] }>('/admin/pins', method, method && { patterns });
    return { value, rows: value.patterns.map((pattern) => [pattern]) };
  },
).option('--remove', 'pin it no longer');
