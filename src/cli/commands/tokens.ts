import { hash } from 'node:crypto';
import { type Command, Option } from 'commander';
import type { NewToken, RevokedTokens, TokenList } from '../../admin/tokens.ts';
import { LarderError } from '../../common/errors.ts';
import { formatTime } from '../../common/text.ts';
import { type IssuedToken, TOKEN_PREFIX } from '../../policy/identity/issued-tokens.ts';
import { isJobToken } from '../../policy/identity/job-tokens.ts';
import { collect } from '../arguments/needs.ts';
import { serverCommand } from '../command.ts';

export const tokensCommand: Command = serverCommand(
  'tokens',
  {
    summary: 'List the tokens that the mirror has issued.',
    examples: ['larder tokens'],
  },
  async (server) => {
    const value = await server.json<TokenList>('/admin/tokens');
    const { tokens, usesSince, jobs = [] } = value;
    const ofJobs = jobs.map(({ name, expiresAt }) => ['-', name, '', 'job tokens', describeExpiry(expiresAt)]);
    const rows = [...tokens.map((token) => describe(token, usesSince)), ...ofJobs];
    if (rows.length === 0) return { value, rows: [['no token is issued']] };
    return { value, rows, headings: ['ID', 'NAME', 'ROLES', 'ORIGIN', 'EXPIRY', 'ADDRESSES', 'LAST USE'] };
  },
);

export const createTokenCommand: Command = serverCommand<{
  admin?: true;
  refresh?: true;
  warm?: true;
  publish?: true;
  address?: string[];
  lifetime?: string;
}>(
  'create-token <name>',
  {
    summary: 'Create a token and print it.',
    details: 'Save it now, because it cannot be shown again. Without options, the token can only download.',
    arguments: { name: 'who will use the token; logs and larder usage show this name' },
    examples: ["larder create-token renovate --address 'registry.terraform.io/hashicorp/*' --lifetime 30d"],
  },
  async (server, [name], { admin, refresh, warm, publish, address: addresses, lifetime }) => {
    const given = Object.entries({ read: !refresh, refresh, warm, publish, admin });
    const roles = given.flatMap(([role, isGiven]) => (isGiven ? role : []));
    const request = { name, roles, addresses, lifetime };
    const value = await server.json<NewToken>('/admin/tokens', 'POST', request);
    const notes = [`the token expires on ${formatTime(value.expiresAt)}`, ...(value.warnings ?? [])];
    return { value, rows: [[value.token]], notes, isChanged: true };
  },
)
  .option('--address <pattern>', 'limit the token to these addresses (repeatable); by default all', collect)
  .option('--warm', 'also allow larder warm, for the addresses that the token can read')
  .option('--publish', 'also allow larder publish, for the addresses that the token can read')
  .option('--admin', 'allow every command; --address does not limit an admin')
  .addOption(
    new Option('--refresh', 'allow only larder refresh and the webhook for your own modules').conflicts([
      'admin',
      'warm',
      'publish',
    ]),
  )
  .option('--lifetime <time>', 'how long the token is valid: 90d by default, 730d at most');

export const revokeTokenCommand: Command = serverCommand(
  'revoke-token <tokens...>',
  {
    summary: 'Revoke tokens.',
    arguments: {
      tokens: 'the ID or the secret of a token, or a name to revoke all of its tokens, including those of CI jobs',
    },
    examples: ['larder revoke-token renovate'],
  },
  async (server, names) => {
    if (names.some(isJobToken)) {
      const hint = 'larder tokens lists the names, and GET /admin/whoami with the token tells its own';
      throw new LarderError('INVALID_REQUEST', "a job token is revoked by its job's name, so nothing was revoked", {
        hint,
      });
    }
    const tokens = names.map((name) =>
      name.startsWith(TOKEN_PREFIX) && name.length > 40 ? hash('sha256', name) : name,
    );
    const value = await server.json<RevokedTokens>('/admin/tokens', 'DELETE', {
      tokens,
    });
    const rows = [
      ...value.revoked.map(({ id, name }) => [id, name, 'revoked']),
      ...(value.jobs ?? []).map((name) => [
        '-',
        name,
        'its job tokens are revoked; new jobs get new ones while a rule admits them',
      ]),
      ...value.remaining.map(({ id, name, by }) => [id, name, `is still valid, and ${by} may know its secret`]),
    ];
    return { value, rows, isChanged: true };
  },
);

function describe(token: IssuedToken, usesSince: string | undefined): string[] {
  const { id, name, roles, addresses = ['*'], by, label, expiresAt, expiresSoon } = token;
  const origin = by === undefined ? 'signed in' : `created by ${by}${label ? ` for ${label}` : ''}`;
  const expiry = describeExpiry(expiresAt) + (expiresSoon ? ' (soon)' : '');
  return [
    id,
    name,
    roles.join(', '),
    origin,
    expiry,
    addresses.join(', '),
    `last use: ${describeLastUse(token, usesSince)}`,
  ];
}

/** @param usesSince undefined when the server could not read the uses, or is too old to record them */
function describeLastUse({ lastUsedAt, createdAt }: IssuedToken, usesSince: string | undefined): string {
  if (lastUsedAt) return formatTime(lastUsedAt);
  if (!usesSince) return 'not known';
  return createdAt < usesSince ? `not since ${formatTime(usesSince)}` : 'not yet';
}

function describeExpiry(expiresAt: string): string {
  return `expires ${expiresAt.slice(0, 10)}`;
}
