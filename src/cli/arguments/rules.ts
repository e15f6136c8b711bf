/** What `block` and `allow` share: both list their rules when they get no pattern, and propose wider patterns. */

import { Option } from 'commander';
import { LarderError } from '../../common/errors.ts';
import { shellWord } from '../../common/text.ts';
import type { Proposal } from '../../policy/rules/other-registries.ts';
import type { Server } from '../client/admin-client.ts';

export interface RuleOptions {
  readonly list?: true;
  readonly reason?: string;
  readonly remove?: true;
}

export function listOption(description: string): Option {
  return new Option('--list', `${description}; the default without patterns`);
}

/** @throws INVALID_REQUEST if patterns are missing, or if `--list` has some: a listing must never change a rule */
export function requirePatterns(patterns: readonly string[], { list, reason, remove }: RuleOptions): void {
  if (list && patterns.length > 0) throw new LarderError('INVALID_REQUEST', '--list takes no pattern');
  if (patterns.length === 0 && (remove || reason))
    throw new LarderError('INVALID_REQUEST', '--reason and --remove need a pattern');
}

/** Requests the proposals for patterns that miss other registries. A server of 0.3 returns none. */
export async function readProposals(server: Server, path: string, patterns: readonly string[]): Promise<Proposal[]> {
  const query = new URLSearchParams(patterns.map((pattern): [string, string] => ['pattern', pattern]));
  return (await server.json<{ proposals?: Proposal[] }>(`${path}?${query}`)).proposals ?? [];
}

/** Returns a note for each proposal. */
export function describeProposals(proposals: readonly Proposal[]): string[] {
  return proposals.map(({ pattern, otherRegistries, proposed }) => {
    const others = new Intl.ListFormat('en').format(otherRegistries);
    return `${pattern} does not cover the same release at ${others}; for all registries, name ${shellWord(proposed)}`;
  });
}
