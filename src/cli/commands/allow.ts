import type { Command } from 'commander';
import type { AllowanceOutcome } from '../../admin/allowance-outcomes.ts';
import type { AllowanceList, OutcomeList } from '../../admin/allowances.ts';
import { describeProposals, listOption, type RuleOptions, readProposals, requirePatterns } from '../arguments/rules.ts';
import { expandShortAddresses } from '../arguments/short-addresses.ts';
import type { Server } from '../client/admin-client.ts';
import { type Report, serverCommand } from '../command.ts';

const PATH = '/admin/allowed';
const STATES = { offered: 'offered', withheld: 'not offered', absent: 'not found', unchecked: 'not checked' };

export const allowCommand: Command = serverCommand<RuleOptions>(
  'allow [patterns...]',
  {
    summary: 'Let a new version skip the cooldown, or list these exceptions.',
    arguments: { patterns: "an address and one version, such as 'hashicorp/aws 5.1.0'" },
    examples: ["larder allow '*/hashicorp/aws 5.1.0' --reason 'fixes the outage of deployments'"],
    exitsWith1: 'clients still do not get a version; with --remove, they still do',
  },
  async (server, args, options) => {
    const { reason, remove } = options;
    requirePatterns(args, options);
    const patterns = expandShortAddresses(args, options);
    if (patterns.length === 0) return list(server);
    return remove ? takeBack(server, patterns) : letIn(server, patterns, reason);
  },
)
  .option('--reason <text>', 'why it cannot wait; shown in the list and the audit log')
  .option('--remove', 'hold these versions back again, unless they have been cached meanwhile')
  .addOption(listOption('list the exceptions'));

async function list(server: Server): Promise<Report> {
  const { allowed } = await server.json<AllowanceList>(PATH);
  const rows = allowed.map(({ pattern, by, at, reason = '' }) => [
    pattern,
    `allowed by ${by} on ${at.slice(0, 10)}`,
    reason,
  ]);
  return { value: { allowed }, rows: rows.length > 0 ? rows : [['no version has been allowed to skip the cooldown']] };
}

/** Exits with 1 when clients get a version at none of its registries, as when it is blocked or misspelled. */
async function letIn(server: Server, patterns: string[], reason: string | undefined): Promise<Report> {
  const proposals = await readProposals(server, PATH, patterns);
  const { outcomes } = await server.json<OutcomeList>(PATH, 'PUT', { patterns, reason });
  const isOffered = (text: string) => outcomes.some(({ pattern, state }) => pattern === text && state === 'offered');
  return {
    value: { outcomes, proposals },
    rows: outcomes.map(describe),
    notes: describeProposals(proposals),
    isBad: !patterns.every(isOffered),
    isChanged: true,
  };
}

async function takeBack(server: Server, patterns: string[]): Promise<Report> {
  const value = await server.json<OutcomeList>(PATH, 'DELETE', { patterns });
  const isOffered = value.outcomes.some(({ state }) => state === 'offered');
  const notes = isOffered
    ? ['clients can still get the versions marked offered; to refuse them, use larder block']
    : [];
  return { value, rows: value.outcomes.map(describe), notes, isBad: isOffered, isChanged: true };
}

function describe({ release, state, message }: AllowanceOutcome): string[] {
  return [release, STATES[state], message];
}
