import { Access } from '../http/access.ts';
import { addAdminToken, Clients } from '../policy/identity/clients.ts';
import { IssuedTokens } from '../policy/identity/issued-tokens.ts';
import { Issuers } from '../policy/identity/issuers.ts';
import { Tickets } from '../policy/identity/tickets.ts';
import type { KindParts } from './kinds.ts';

export interface IdentityParts extends KindParts {
  /** The token in the store, when the configuration has none for operators. */
  readonly adminToken: Awaited<ReturnType<typeof addAdminToken>>;
  readonly issued: IssuedTokens;
  readonly issuers: Issuers;
  readonly clients: Clients;
  readonly tickets: Tickets;
  readonly access: Access;
}

/** Creates the parts that find out who has sent a request. */
export async function createIdentity(parts: KindParts): Promise<IdentityParts> {
  const { config, stateStore, upstreamClient, counts, background, metrics, logger } = parts;
  const adminToken = await addAdminToken(config.access, stateStore);
  const issued = new IssuedTokens(stateStore, (id) => counts.tokenUses.add([id]));
  metrics.addExpiringTokens(async () => (await issued.listExpiring())?.length);
  const issuers = new Issuers(config.access.issuers, upstreamClient, stateStore, logger);
  const clients = new Clients(config.access, issued, issuers);
  await Promise.all([issuers.start(background), clients.start(background)]);
  const tickets = new Tickets(config.access.links.lifetime, clients, stateStore);
  await tickets.start();
  return { ...parts, adminToken, issued, issuers, clients, tickets, access: new Access(config, clients, tickets) };
}
