import { shellWord } from '../../common/text.ts';
import type { Proposal } from '../../policy/rules/other-registries.ts';
import type { Server } from '../client/admin-client.ts';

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
