import { hash } from 'node:crypto';
import { type Command, Option } from 'commander';
import type { RevokedTokens, TokenList } from '../admin/tokens.ts';
import { type CreatedToken, type IssuedToken, TOKEN_PREFIX } from '../policy/issued-tokens.ts';
import { serverCommand } from './command.ts';
import { collect } from './needs.ts';

export const tokensCommand: Command = serverCommand(
  'tokens',
  'list the tokens that the mirror has issued',
  'larder tokens',
  async (server) => {
    const value = await server.json<TokenList>('/admin/tokens');
    return { value, rows: value.tokens.length > 0 ? value.tokens.map(describe) : [['no token is issued']] };
  },
);

export const createTokenCommand: Command = serverCommand<{
  admin?: true;
  refresh?: true;
  address?: string[];
  lifetime?: string;
}>(
  'create-token <name>',
  'print a new token, which cannot be had again',
  "larder create-token renovate --address 'registry.terraform.io/hashicorp/*' --lifetime 30d",
  async (server, [name], { admin, refresh, address: addresses, lifetime }) => {
    const roles = refresh ? ['refresh'] : ['read', ...(admin ? ['admin'] : [])];
    const request = { name, roles, addresses, lifetime };
    const value = await server.json<CreatedToken>('/admin/tokens', 'POST', request);
    return { value, rows: [[value.token]], isChanged: true };
  },
)
  .option('--address <pattern>', 'what it may read; may be repeated; by default everything', collect)
  .option('--admin', 'let it change everything, whatever --address says')
  .addOption(
    new Option('--refresh', 'let it announce new tags of own modules, and do nothing else').conflicts([
      'admin',
      'address',
    ]),
  )
  .option('--lifetime <time>', 'by default 90d, at most 730d');

export const revokeTokenCommand: Command = serverCommand(
  'revoke-token <tokens...>',
  'revoke tokens by their ID or their secret, or all that have a name',
  'larder revoke-token renovate',
  async (server, names) => {
    const tokens = names.map((name) =>
      name.startsWith(TOKEN_PREFIX) && name.length > 40 ? hash('sha256', name) : name,
    );
    const value = await server.json<RevokedTokens>('/admin/tokens', 'DELETE', {
      tokens,
    });
    const rows = [
      ...value.revoked.map(({ id, name }) => [id, name, 'revoked']),
      ...value.remaining.map(({ id, name, by }) => [id, name, `is still valid, and ${by} may know its secret`]),
    ];
    return { value, rows, isChanged: true };
  },
);

function describe({ id, name, roles, addresses = ['*'], by, label, expiresAt }: IssuedToken): string[] {
  const origin = by === undefined ? 'signed in' : `created by ${by}${label ? ` for ${label}` : ''}`;
  return [
    id,
    name,
    roles.join(', '),
    origin,
    `expires ${expiresAt.slice(0, 10)}`,
    roles.includes('read') ? addresses.join(', ') : '',
  ];
}
